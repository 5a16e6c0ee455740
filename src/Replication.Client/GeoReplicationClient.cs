using Microsoft.Extensions.Logging;
using Replication.Geo;
using Replication.Grpc.Following;
using Replication.Invoking;

namespace Replication;

/// <summary>A client for two linked clusters that sends each group's calls to its primary. Thread-safe.</summary>
/// <remarks>A call waits up to the first cluster's <see cref="ReplicationClientOptions.CallTimeout"/> for a primary,
/// and then throws <see cref="NotPrimaryException"/>. A write moves to the other cluster only if it was certainly not
/// executed. Client sessions expire when the primary changes, and Version conditions are refused.</remarks>
public sealed class GeoReplicationClient : IDisposable
{
    private readonly Lock _lock = new();
    private readonly HandleCache<IKeyValueStore> _stores;
    private readonly HandleCache<IReplicatedLog> _logs;
    private readonly Dictionary<string, PrimaryTracker> _trackers = new(StringComparer.Ordinal);
    private readonly ReplicationClientOptions _options;
    private readonly TimeProvider _time;
    private bool _isDisposed;

    /// <summary>Creates a client. Nothing is dialed before the first call.</summary>
    /// <param name="first">The settings for one cluster, primary or not; checked and copied here.</param>
    /// <param name="second">The settings for the other.</param>
    /// <param name="loggers">Where log lines go; nowhere by default.</param>
    /// <param name="time">The clock; the system's by default.</param>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    public GeoReplicationClient(
        ReplicationClientOptions first, ReplicationClientOptions second, ILoggerFactory? loggers = null,
        TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(first);
        ArgumentNullException.ThrowIfNull(second);
        (_options, _time) = (first.Copy(), time ?? TimeProvider.System);
        Clusters = [new(first, loggers, time), new(second, loggers, time)];

        // The view sends single writes as batches, whose results list their operations.
        _stores = new(group => new ConfiguredStore(
            new InvokedStore(group, CallerOf<IKeyValueStore>(group, cluster => cluster.KeyValueStore(group)))));
        _logs = new(group => new InvokedLog(
            group, CallerOf<IReplicatedLog>(group, cluster => cluster.ReplicatedLog(group)), Clusters[0].Producers));
    }

    /// <summary>Gets the clients of both clusters, for their links and for reads from a standby. They are disposed
    /// with this one.</summary>
    public IReadOnlyList<ReplicationClient> Clusters { get; }

    /// <summary>Gets a store by name, without contacting a cluster.</summary>
    public IKeyValueStore KeyValueStore(string group) => _stores[group];

    /// <summary>Gets a log by name, without contacting a cluster.</summary>
    public IReplicatedLog ReplicatedLog(string group) => _logs[group];

    /// <summary>Opens a partitioned store through either cluster. Each partition follows its own primary.</summary>
    /// <exception cref="ArgumentException">Neither cluster has a partitioned group of this name.</exception>
    /// <exception cref="LinkException">The clusters have different numbers of partitions.</exception>
    public Task<PartitionedStore> OpenPartitionedStoreAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedStore.OpenAsync(
            name, GetPartitionCountAsync(name, GroupKind.KeyValueStore, cancellationToken), KeyValueStore);

    /// <summary>Opens a partitioned log through either cluster. Each partition follows its own primary.</summary>
    /// <exception cref="ArgumentException">Neither cluster has a partitioned group of this name.</exception>
    /// <exception cref="LinkException">The clusters have different numbers of partitions.</exception>
    public Task<PartitionedLog> OpenPartitionedLogAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedLog.OpenAsync(
            name, GetPartitionCountAsync(name, GroupKind.ReplicatedLog, cancellationToken), ReplicatedLog);

    /// <summary>Gets the one of <see cref="Clusters"/> to which a group's calls go now.</summary>
    /// <exception cref="NotPrimaryException">No cluster is known to be the primary.</exception>
    /// <exception cref="QuorumUnavailableException">Neither cluster responded.</exception>
    public async Task<ReplicationClient> GetPrimaryAsync(string group, CancellationToken cancellationToken = default) =>
        Clusters[
            (await TrackerOf(group).FindAsync(_time.GetTimestamp(), cancellationToken).ConfigureAwait(false)).Index];

    /// <inheritdoc cref="ReplicationClient.Dispose"/>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
        }

        foreach (IDisposable part in _trackers.Values.Concat<IDisposable>(Clusters))
        {
            part.Dispose();
        }
    }

    private async Task<int?> GetPartitionCountAsync(string name, GroupKind kind, CancellationToken token)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        using CancellationTokenSource end = new(Timeout.InfiniteTimeSpan, _time);
        using CancellationTokenRegistration link = token.Register(end.Cancel);
        Task<int?>[] asked = [.. Clusters.Select(AskAsync)];
        Task both = Task.WhenAll(asked);
        await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        int?[] replies = await Task.WhenAll(asked.Where(ask => ask.IsCompletedSuccessfully)).ConfigureAwait(false);
        switch (replies.OfType<int>().Distinct().ToArray())
        {
            case [int count]:
                return count;
            case [int first, int second]:
                throw new LinkException(
                    LinkError.Incompatible,
                    $"'{name}' has {first} partitions in the first cluster and {second} in the second, so they cannot "
                    + "be linked. Check the endpoints.");
            default:
                await both.ConfigureAwait(false);
                return null;
        }

        async Task<int?> AskAsync(ReplicationClient cluster)
        {
            int? count = await cluster.GetPartitionCountAsync(name, kind, end.Token).ConfigureAwait(false);
            if (count is not null)
            {
                // The other cluster may be lost.
                end.CancelAfter(_options.ConnectTimeout);
            }

            return count;
        }
    }

    private PrimaryCaller<THandle> CallerOf<THandle>(string group, Func<ReplicationClient, THandle> open)
        where THandle : class
    {
        PrimaryTracker tracker = TrackerOf(group);
        THandle[] handles = [.. Clusters.Select(open)];
        return new(tracker, primary => handles[primary.Index]);
    }

    private PrimaryTracker TrackerOf(string group)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return _trackers.GetValueOrDefault(group) ?? (_trackers[group] = new(group, Clusters, _options, _time));
        }
    }
}
