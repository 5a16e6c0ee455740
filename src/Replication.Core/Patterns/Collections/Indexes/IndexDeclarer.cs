using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Creates the indexes that a service declares, and again if a failover or a restore has lost them. It never
/// drops one, and does not bring back one that was dropped while it ran.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore never creates a wait handle.")]
internal sealed partial class IndexDeclarer(CollectionKeys keys, CollectionIndexes indexes, ILogger logger)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan DeferredInterval = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<(string Partition, string Index), Sighting> _sightings = new();
    private readonly Dictionary<string, Status> _logged = [];
    private readonly HashSet<IndexDefinition> _loggedOthers = [];

    // Of two visits side by side, one could take the index that the other has just created for a dropped one.
    private readonly SemaphoreSlim _visiting = new(1);

    // The last one that applies to any partition stands for the index.
    private enum Status
    {
        Ready,
        Unavailable,
        Building,
        Invalid,
        Deferred,
        Dropped,
        Held,
        Failed,
    }

    /// <summary>Runs until it is stopped, and throws nothing. It may run again afterwards.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        for (Backoff pause = new(50, 2000); !stop.IsCancellationRequested;)
        {
            Task wanted = indexes.Waits.Wanted.Next();
            Finding[] findings = await VisitAndReportAsync(reportsFailures: true, stop).ConfigureAwait(false);
            if (stop.IsCancellationRequested)
            {
                return;
            }

            pause = findings.All(each => each.Status == Status.Ready) ? new(50, 2000) : pause;
            await pause.DelayAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!findings.Any(each => each.Status is Status.Unavailable or Status.Building or Status.Held))
            {
                bool isDeferred = findings.Any(each => each.Status == Status.Deferred);
                await wanted.WaitAsync(isDeferred ? DeferredInterval : CheckInterval, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Creates the indexes, and says why the collection's writes fail until items are corrected; null if they
    /// do not. An index that is building, or that cannot be created yet, is no reason.</summary>
    /// <exception cref="InvalidOperationException">The store cannot tell now.</exception>
    public async Task<string?> FindInvalidUniqueAsync(CancellationToken token)
    {
        Finding[] findings = await VisitAndReportAsync(reportsFailures: false, token).ConfigureAwait(false);
        if (findings.FirstOrDefault(each => each.Status == Status.Unavailable).Reason is { } outage)
        {
            throw new InvalidOperationException(outage);
        }

        return Array.FindIndex(findings, each => each.StopsWrites) is >= 0 and int at
            ? $"Unique index {indexes.All[at].Definition} of store '{keys.StoreName}' is invalid and was never "
                + "enforced, so the collection's writes fail. List its items with 'replication index inspect', and "
                + "change or delete them."
            : null;
    }

    private static Finding FindingOf(Exception error) => new(
        error switch
        {
            KeyValueStoreException { Error: StoreError.UpgradePending } => Status.Held,
            WriteFailedException or ReplicationException { IsSafeToRetry: true } => Status.Unavailable,
            _ => Status.Failed,
        },
        error.Message);

    private static Finding FindingOf(IndexInfo info) => new(info.State switch
    {
        IndexState.Ready => Status.Ready,
        IndexState.Invalid when !info.OnlyAwaitsUpgrade => Status.Invalid,
        _ => Status.Building,
    })
    {
        StopsWrites = info is { Definition.IsUnique: true, IsEnforced: false, HasProblems: true },
    };

    [LoggerMessage(3810, LogLevel.Information, "Index {Index} of store '{Store}' is being built.")]
    private static partial void Building(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3811, LogLevel.Information, "Index {Index} of store '{Store}' is ready.")]
    private static partial void Ready(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3812, LogLevel.Warning,
        "Index {Index} of store '{Store}' is invalid, because items have duplicate values, or values that it cannot "
        + "index. List them with GetProblemsAsync or 'replication index inspect', and change or delete them.")]
    private static partial void Invalid(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3813, LogLevel.Warning,
        "Index {Index} of store '{Store}' was dropped, but this service declares it. The calls that need it fail, and "
        + "the next instance that starts creates it again. To drop it for good, first deploy without it.")]
    private static partial void Dropped(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3814, LogLevel.Warning,
        "Index {Index} of store '{Store}' cannot be created yet, so the calls that need it fail. {Reason}")]
    private static partial void NotCreated(ILogger logger, IndexDefinition index, string store, string? reason);

    [LoggerMessage(3815, LogLevel.Warning,
        "Index {Index} of store '{Store}' cannot be created yet, so the one of release 0.5 stays in use. {Reason}")]
    private static partial void Deferred(ILogger logger, IndexDefinition index, string store, string? reason);

    [LoggerMessage(3816, LogLevel.Information,
        "Store '{Store}' also has index {Other}, which this service does not use. Once no instance declares it, run "
        + "'replication index drop {Name} --id {Id} --store {Store}'.")]
    private static partial void Unused(ILogger logger, string store, IndexDefinition other, string name, string id);

    [LoggerMessage(3817, LogLevel.Warning,
        "Store '{Store}' still refuses duplicates, because it also has the unique index {Other}. Once no instance "
        + "declares it, run 'replication index drop {Name} --id {Id} --store {Store}'.")]
    private static partial void StillUnique(
        ILogger logger, string store, IndexDefinition other, string name, string id);

    private async Task<Finding[]> VisitAndReportAsync(bool reportsFailures, CancellationToken stop)
    {
        // A visit ends when it is stopped, and so does the wait for it.
        await _visiting.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            Finding[] findings = await VisitAsync(stop).ConfigureAwait(false);
            foreach ((DeclaredIndex index, Finding finding) in indexes.All.Zip(findings))
            {
                if (!stop.IsCancellationRequested && (reportsFailures || finding.Reason is null))
                {
                    Report(index.Definition, finding);
                }
            }

            return findings;
        }
        finally
        {
            _visiting.Release();
        }
    }

    private async Task<Finding[]> VisitAsync(CancellationToken stop)
    {
        try
        {
            PartitionedStore store = await keys.OpenAsync(stop).ConfigureAwait(false);
            Finding[][] all = await PartitionCalls.EachAsync(
                store.PartitionsOf(keys.After([])), (at, token) => VisitAsync(store.Partitions[at], token), stop)
                .ConfigureAwait(false);
            return [.. indexes.All.Select((_, at) => all.Select(each => each[at]).MaxBy(each => each.Status))];
        }
        catch (Exception error)
        {
            // The store may be created after the service starts.
            return [.. indexes.All.Select(_ => new Finding(Status.Unavailable, error.Message))];
        }
    }

    private async ValueTask<Finding[]> VisitAsync(IKeyValueStore partition, CancellationToken stop)
    {
        Task<IndexListing>? listing = null;
        var findings = new Finding[indexes.All.Count];
        foreach ((int at, DeclaredIndex index) in indexes.All.Index())
        {
            try
            {
                listing ??= partition.ListIndexesAsync(ReadConsistency.Linearizable, stop).AsTask();
                IndexListing found = await listing.ConfigureAwait(false);
                findings[at] = await DeclareBesideOthersAsync(partition, index, found, stop).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                findings[at] = FindingOf(error);
            }
        }

        return findings;
    }

    private async Task<Finding> DeclareBesideOthersAsync(
        IKeyValueStore partition, DeclaredIndex index, IndexListing listing, CancellationToken stop)
    {
        bool hasFormer = listing.Find(index.Former) is { IsEnforced: true };
        Finding finding;
        try
        {
            finding = await DeclareAsync(partition, index.Definition, listing, stop).ConfigureAwait(false);
        }
        catch (Exception error) when (hasFormer && FindingOf(error).Status != Status.Unavailable)
        {
            finding = new(Status.Deferred, error.Message);
        }

        return finding with
        {
            StopsWrites = finding.StopsWrites && !hasFormer,
            Others =
            [
                .. listing.Indexes.Where(
                    each => each.Definition.IsNamedLike(index.Definition) && !each.Definition.Equals(index.Definition)),
            ],
        };
    }

    private async Task<Finding> DeclareAsync(
        IKeyValueStore partition, IndexDefinition index, IndexListing listing, CancellationToken stop)
    {
        (string, string) key = (partition.Name, index.Name);
        if (listing.Find(index) is { } found)
        {
            _sightings[key] = new(listing.Position.HistoryId);
            return FindingOf(found);
        }

        // Within one history, only a command removes an index.
        if (_sightings.TryGetValue(key, out Sighting last)
            && (last.WasDropped || last.HistoryId == listing.Position.HistoryId))
        {
            _sightings[key] = last with { WasDropped = true };
            indexes.Guard?.Forget();
            return new(Status.Dropped, "It was dropped. Restart an instance to create it again, or deploy without it.");
        }

        IndexInfo created = await partition.CreateIndexAsync(index, stop).ConfigureAwait(false);
        _sightings[key] = new(listing.Position.HistoryId);
        indexes.Waits.Restart();
        return FindingOf(created) with { Status = Status.Building };
    }

    private void Report(IndexDefinition index, Finding finding)
    {
        if (finding.Reason is null)
        {
            indexes.Waits.Obstacles.TryRemove(index.Name, out _);
        }
        else
        {
            indexes.Waits.Obstacles[index.Name] = finding.Reason;
        }

        ReportOthers(index, finding);

        // An outage has its own messages.
        if (finding.Status == Status.Unavailable || finding.Status == _logged.GetValueOrDefault(index.Name))
        {
            return;
        }

        switch (_logged[index.Name] = finding.Status)
        {
            case Status.Ready:
                Ready(logger, index, keys.StoreName);
                break;
            case Status.Building:
                Building(logger, index, keys.StoreName);
                break;
            case Status.Invalid:
                Invalid(logger, index, keys.StoreName);
                break;
            case Status.Dropped:
                Dropped(logger, index, keys.StoreName);
                break;
            case Status.Deferred:
                Deferred(logger, index, keys.StoreName, finding.Reason);
                break;
            default:
                NotCreated(logger, index, keys.StoreName, finding.Reason);
                break;
        }
    }

    // Only an operator knows when no instance needs an earlier definition any more.
    private void ReportOthers(IndexDefinition index, Finding finding)
    {
        foreach ((IndexDefinition other, _) in finding.Others ?? [])
        {
            bool isStillUnique = other.IsUnique && !index.IsUnique;
            if ((isStillUnique || finding.Status == Status.Ready) && _loggedOthers.Add(other))
            {
                Action<ILogger, string, IndexDefinition, string, string> log = isStillUnique ? StillUnique : Unused;
                log(logger, keys.StoreName, other, other.Name, other.Id);
            }
        }
    }

    private readonly record struct Finding(Status Status, string? Reason = null)
    {
        public bool StopsWrites { get; init; }

        /// <summary>Gets the other definitions of its name.</summary>
        public IndexInfo[]? Others { get; init; }
    }

    private readonly record struct Sighting(long HistoryId, bool WasDropped = false);
}
