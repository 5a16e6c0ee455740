using Replication.Federation.Caching;
using Replication.Federation.Planning;
using Replication.Federation.Routing;

namespace Replication.Federation;

/// <summary>An in-memory copy of a store's prefix, kept current by a watch. Thread-safe.</summary>
/// <remarks>It reads the store's position twice a second, and serves BoundedStaleness while those positions prove the
/// bound. It starts loading at its first read, so that it copies nothing where residency rules exclude it. It refuses
/// reads until it is loaded, and keeps serving ConsistentPrefix while the store is unreachable. It does not own the
/// store.</remarks>
public sealed class WatchCache : IFederatedSource, IAsyncDisposable
{
    internal const long DefaultMaxBytes = 64 << 20;

    private const string Operation = "following its store";

    // Well above the age that the proof of a healthy cache reaches between two samples.
    private static readonly TimeSpan CutOffAfter = TimeSpan.FromSeconds(3);

    private readonly Func<CancellationToken, Task<IReadOnlyList<IKeyValueHistory>>> _open;
    private readonly KeyRange _range;
    private readonly long _maxBytes;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lazy<Task> _loop;
    private volatile CacheFeed? _feed;
    private volatile string? _problem;
    private bool _isDisposed;

    /// <summary>Creates an empty cache.</summary>
    /// <param name="store">The store to copy.</param>
    /// <param name="prefix">The keys to copy. It must equal <see cref="MountOptions.SourcePrefix"/>.</param>
    /// <param name="maxBytes">The memory limit. A cache that exceeds it drops its copy and refuses reads.</param>
    /// <param name="timeProvider">The clock for retries and staleness; by default the system's.</param>
    public WatchCache(
        IKeyValueHistory store, string prefix = "", long maxBytes = DefaultMaxBytes, TimeProvider? timeProvider = null)
        : this(prefix, maxBytes, timeProvider, _ => Task.FromResult<IReadOnlyList<IKeyValueHistory>>([store])) =>
        ArgumentNullException.ThrowIfNull(store);

    internal WatchCache(
        string prefix, long maxBytes, TimeProvider? timeProvider,
        Func<CancellationToken, Task<IReadOnlyList<IKeyValueHistory>>> open)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxBytes);
        (_open, Prefix, _range, _maxBytes) = (open, prefix, KeyRange.Prefix(prefix), maxBytes);
        _time = timeProvider ?? TimeProvider.System;
        CancellationToken stop = _stop.Token;
        _loop = new(() =>
        {
            // The loop outlives the read that starts it, and must not join its trace or session.
            using AsyncFlowControl flow = ExecutionContext.SuppressFlow();
            return Task.Run(() => RunAsync(stop), CancellationToken.None);
        });
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities { get; } = new(
        ScanSupport.ForwardAndReverse, ReadLevel.BoundedStaleness, ReadLevel.ConsistentPrefix, ReadLevel.Eventual);

    /// <inheritdoc/>
    public TimeSpan? Lag => _feed is { } feed && feed.StalenessOf(feed.State) is { } staleness
        ? (staleness > CutOffAfter ? staleness : TimeSpan.Zero)
        : null;

    internal string Prefix { get; }

    internal bool HasCopy => _feed is not null;

    /// <summary>Gets whether the cache lags, or has failed since it was last known to be current.</summary>
    internal bool IsCutOff => Lag is { } lag ? lag > TimeSpan.Zero : _problem is not null;

    /// <summary>Gets or sets the reader's residency check, whose result a new policy can change.</summary>
    internal Func<bool>? MayCopy { get; set; }

    internal FailureLog? Log { get; set; }

    /// <summary>Creates an empty cache of all partitions. Its staleness is that of the one furthest behind.</summary>
    /// <inheritdoc cref="WatchCache(IKeyValueHistory, string, long, TimeProvider)" path="/param"/>
    public static WatchCache ForPartitions(
        PartitionedStore store, string prefix = "", long maxBytes = DefaultMaxBytes, TimeProvider? timeProvider = null)
    {
        ArgumentNullException.ThrowIfNull(store);
        return new(prefix, maxBytes, timeProvider, _ => Task.FromResult(PartitionsOf(store, prefix)));
    }

    /// <summary>Starts loading now, and waits for the first attempt.</summary>
    /// <exception cref="KeyValueStoreException">The cache has no copy. It keeps trying in the background.</exception>
    public async Task LoadAsync(CancellationToken cancellationToken = default)
    {
        _ = _loop.Value;
        await _loaded.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        _ = Open(_range, ReadConsistency.Eventual, cancellationToken);
    }

    /// <summary>Reports a cache that is cut off from its store. It does not start loading.</summary>
    public ValueTask<IReadOnlyList<string>> CheckAsync(CancellationToken cancellationToken = default) => new(
        IsCutOff ? [$"The cache does not follow its store. {_problem ?? "Its watch is behind."}"] : []);

    /// <inheritdoc/>
    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        (CacheState copy, ReadLevel level, TimeSpan? staleness) =
            Open(KeyRange.Key(key), consistency, cancellationToken);
        bool found = copy.Items.TryGetValue(new() { Key = key }, out KeyValueItem item);
        return new(new KeyValueReadResult
        {
            Found = found,
            Value = item.Value,
            Version = item.Version,
            CreateRevision = item.CreateRevision,
            ModRevision = item.ModRevision,
            ChangeCount = item.ChangeCount,
            LeaseId = item.LeaseId,
            Level = level,
            Staleness = staleness,
            Position = copy.Position,
        });
    }

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        ReadRangeAsync(new(new KeyRange(from, to)) { Limit = limit }, consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(query.Limit);
        (CacheState copy, ReadLevel level, TimeSpan? staleness) =
            Open(query.Range, consistency, cancellationToken);
        int start = copy.CountBefore(query.Range.From);
        int end = query.Range.To.IsEmpty ? copy.Items.Count : copy.CountBefore(query.Range.To);
        IEnumerable<KeyValueItem> items = Enumerable.Range(0, Math.Clamp(end - start, 0, query.Limit))
            .Select(i => copy.Items[query.Reverse ? end - 1 - i : start + i]);
        return new(new KeyValuePage
        {
            Items = [.. query.KeysOnly ? items.Select(item => item with { Value = default }) : items],
            HasMore = end - start > query.Limit,
            IsFiltered = copy.IsFiltered,
            Level = level,
            Staleness = staleness,
            Position = copy.Position,
        });
    }

    /// <summary>Ends the watch and drops the copy.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true))
        {
            await _stop.CancelAsync().ConfigureAwait(false);
            await _loop.Value.ConfigureAwait(false);
            _loaded.TrySetResult();
            _feed = null;
            _stop.Dispose();
        }
    }

    internal static IReadOnlyList<IKeyValueHistory> PartitionsOf(PartitionedStore store, string prefix) =>
        [.. store.PartitionsOf(KeyRange.Prefix(prefix)).Select(index => store.Partitions[index])];

    private (CacheState, ReadLevel, TimeSpan?) Open(
        KeyRange range, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        if (Capabilities.LevelFor(consistency.Level) is null || !_range.Covers(range))
        {
            throw new NotSupportedException(
                $"The cache serves only the prefix '{Prefix}', at BoundedStaleness or ConsistentPrefix.");
        }

        _ = _loop.Value;
        CacheFeed feed = _feed ?? throw new KeyValueStoreException(
            StoreError.NotReplicated, $"The cache has no copy. {_problem ?? "It is still loading."}");
        CacheState state = feed.State;
        TimeSpan? staleness = feed.StalenessOf(state);
        return consistency.Level != ReadLevel.BoundedStaleness ? (state, ReadLevel.ConsistentPrefix, staleness)
            : staleness <= consistency.MaxStaleness ? (state, ReadLevel.BoundedStaleness, staleness)
            : throw new KeyValueStoreException(
                StoreError.TooStale, $"The cache cannot prove that it is at most {consistency.MaxStaleness} stale.")
            {
                Staleness = staleness,
            };
    }

    private async Task RunAsync(CancellationToken stop)
    {
        for (long retry = 0; !stop.IsCancellationRequested; retry++)
        {
            bool isTooLarge = false;
            try
            {
                Check(CacheState.Empty);
                CacheFeed feed = new(await _open(stop).ConfigureAwait(false), _range, _time, Check, Report);
                await feed.ListAsync(stop).ConfigureAwait(false);
                (_feed, _problem, retry) = (feed, null, 0);
                _loaded.TrySetResult();
                await feed.FollowAsync(stop).ConfigureAwait(false);
            }
            catch (Exception error)
            {
                if (!stop.IsCancellationRequested)
                {
                    Report(error);
                }

                _feed = null;
                _loaded.TrySetResult();
            }

            // Listing too much data is costly, and rarely helps soon.
            RetrySchedule schedule = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(isTooLarge ? 60 : 4));
            await Task.Delay(schedule.DelayOf(retry), _time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            void Check(CacheState state)
            {
                if (MayCopy?.Invoke() == false)
                {
                    throw new AccessDeniedException("A residency rule forbids a copy in this region.");
                }

                if (state.Bytes > _maxBytes)
                {
                    isTooLarge = true;
                    throw new KeyValueStoreException(
                        StoreError.NotReplicated,
                        $"The data exceeds {_maxBytes} bytes. Raise maxBytes, or cache fewer keys.");
                }
            }
        }
    }

    private void Report(Exception? error)
    {
        if (error is not null)
        {
            _problem = error is ReplicationException or ArgumentException ? error.Message : error.GetType().Name;
            Log?.Failed(Operation, error);
        }
        else if (Lag == TimeSpan.Zero)
        {
            _problem = null;
            Log?.Recovered(Operation);
        }
    }
}
