using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Errors;
using Replication.Kv;
using Replication.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Creates the indexes that a service declares, and again if a failover or a restore has lost them. It never
/// drops one, and does not bring back one that was dropped while it ran.</summary>
internal sealed partial class IndexDeclarer(CollectionKeys keys, CollectionIndexes indexes, ILogger logger)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<(string Partition, string Index), Sighting> _sightings = new();
    private readonly Dictionary<string, Status> _logged = [];

    // The last one that applies to any partition stands for the index.
    private enum Status
    {
        Ready,
        Unavailable,
        Building,
        Invalid,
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
            Finding[] findings = await VisitAsync(stop).ConfigureAwait(false);
            if (stop.IsCancellationRequested)
            {
                return;
            }

            foreach ((DeclaredIndex index, Finding finding) in indexes.All.Zip(findings))
            {
                Report(index.Definition, finding);
            }

            pause = findings.All(each => each.Status == Status.Ready) ? new(50, 2000) : pause;
            await pause.DelayAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!findings.Any(each => each.Status is Status.Unavailable or Status.Building or Status.Held))
            {
                await wanted.WaitAsync(CheckInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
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
        IndexState.Invalid => Status.Invalid,
        _ => Status.Building,
    });

    [LoggerMessage(3810, LogLevel.Information, "Index {Index} of store '{Store}' is being built.")]
    private static partial void Building(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3811, LogLevel.Information, "Index {Index} of store '{Store}' is ready.")]
    private static partial void Ready(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3812, LogLevel.Warning,
        "Index {Index} of store '{Store}' is invalid, because items have duplicate values or values that are too "
        + "large. List them with GetProblemsAsync or 'replication index inspect', and change or delete them.")]
    private static partial void Invalid(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3813, LogLevel.Warning,
        "Index {Index} of store '{Store}' was dropped, but this service declares it. The calls that need it fail, and "
        + "the next instance that starts creates it again. To drop it for good, first deploy without it.")]
    private static partial void Dropped(ILogger logger, IndexDefinition index, string store);

    [LoggerMessage(3814, LogLevel.Warning,
        "Index {Index} of store '{Store}' cannot be created yet, so the calls that need it fail. {Reason}")]
    private static partial void NotCreated(ILogger logger, IndexDefinition index, string store, string? reason);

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
                findings[at] = await DeclareAsync(
                    partition, index.Definition, await listing.ConfigureAwait(false), stop).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                findings[at] = FindingOf(error);
            }
        }

        return findings;
    }

    private async Task<Finding> DeclareAsync(
        IKeyValueStore partition, IndexDefinition index, IndexListing listing, CancellationToken stop)
    {
        (string, string) key = (partition.Name, index.Name);
        if (listing.Indexes.FirstOrDefault(each => each.Definition.Equals(index)) is { } found)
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

        await partition.CreateIndexAsync(index, stop).ConfigureAwait(false);
        _sightings[key] = new(listing.Position.HistoryId);
        indexes.Waits.Restart();
        return new(Status.Building);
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
            default:
                NotCreated(logger, index, keys.StoreName, finding.Reason);
                break;
        }
    }

    private readonly record struct Finding(Status Status, string? Reason = null);

    private readonly record struct Sighting(long HistoryId, bool WasDropped = false);
}
