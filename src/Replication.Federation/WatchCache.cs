using System.Collections.Immutable;
using Replication.Access;
using Replication.Errors;
using Replication.Federation.Planning;
using Replication.Kv;

namespace Replication.Federation;

/// <summary>An in-memory copy of a store's prefix, kept current by a watch. Thread-safe.</summary>
/// <remarks>A watch can lag without notice, so the cache serves only ConsistentPrefix and Eventual. It starts loading
/// at its first read, so that it copies nothing where residency rules exclude it. It refuses reads until it is loaded,
/// and keeps serving while the store is unreachable. It does not own the store.</remarks>
public sealed class WatchCache : IFederatedSource, IAsyncDisposable
{
    internal const long DefaultMaxBytes = 64 << 20;

    // The tree node and the two arrays of an entry.
    private const int EntryOverheadBytes = 176;

    private readonly IKeyValueHistory _store;
    private readonly KeyRange _range;
    private readonly long _maxBytes;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lazy<Task> _loop;
    private volatile Copy? _copy;
    private volatile string _problem = "It is still loading.";
    private bool _isDisposed;

    /// <summary>Creates an empty cache.</summary>
    /// <param name="store">The store to copy.</param>
    /// <param name="prefix">The keys to copy. It must equal <see cref="MountOptions.SourcePrefix"/>.</param>
    /// <param name="maxBytes">The memory limit. A cache that exceeds it drops its copy and refuses reads.</param>
    /// <param name="timeProvider">The clock for retries; by default the system's.</param>
    public WatchCache(
        IKeyValueHistory store, string prefix = "", long maxBytes = DefaultMaxBytes, TimeProvider? timeProvider = null)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(maxBytes);
        (_store, Prefix, _range, _maxBytes) = (store, prefix, KeyRange.Prefix(prefix), maxBytes);
        _time = timeProvider ?? TimeProvider.System;
        CancellationToken stop = _stop.Token;
        _loop = new(() => Task.Run(() => RunAsync(stop), CancellationToken.None));
    }

    /// <inheritdoc/>
    public SourceCapabilities Capabilities { get; } =
        new(ScanSupport.ForwardAndReverse, ReadLevel.ConsistentPrefix, ReadLevel.Eventual);

    internal string Prefix { get; }

    /// <summary>Gets or sets the reader's residency check, whose result a new policy can change.</summary>
    internal Func<bool>? MayCopy { get; set; }

    /// <summary>Starts loading now, and waits for the first attempt.</summary>
    /// <exception cref="KeyValueStoreException">The cache has no copy. It keeps trying in the background.</exception>
    public async Task LoadAsync(CancellationToken cancellationToken = default)
    {
        _ = _loop.Value;
        await _loaded.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        _ = Open(_range, ReadConsistency.Eventual, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        Copy copy = Open(KeyRange.Key(key), consistency, cancellationToken);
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
            Level = ReadLevel.ConsistentPrefix,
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
        Copy copy = Open(query.Range, consistency, cancellationToken);
        int start = copy.CountBefore(query.Range.From);
        int end = query.Range.To.IsEmpty ? copy.Items.Count : copy.CountBefore(query.Range.To);
        IEnumerable<KeyValueItem> items = Enumerable.Range(0, Math.Clamp(end - start, 0, query.Limit))
            .Select(i => copy.Items[query.Reverse ? end - 1 - i : start + i]);
        return new(new KeyValuePage
        {
            Items = [.. query.KeysOnly ? items.Select(item => item with { Value = default }) : items],
            HasMore = end - start > query.Limit,
            Level = ReadLevel.ConsistentPrefix,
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
            _copy = null;
            _stop.Dispose();
        }
    }

    private Copy Open(KeyRange range, ReadConsistency consistency, CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        if (Capabilities.LevelFor(consistency.Level) is null || !_range.Covers(range))
        {
            throw new NotSupportedException($"The cache serves only the prefix '{Prefix}', at ConsistentPrefix.");
        }

        _ = _loop.Value;
        return _copy
            ?? throw new KeyValueStoreException(StoreError.NotReplicated, $"The cache has no copy. {_problem}");
    }

    private async Task RunAsync(CancellationToken stop)
    {
        RetrySchedule schedule = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));
        for (long retry = 0; !stop.IsCancellationRequested; retry++)
        {
            try
            {
                RequireResidency();
                Copy copy = _copy ??= await ListAsync(stop).ConfigureAwait(false);
                _loaded.TrySetResult();

                // Progress keeps the position of a quiet prefix within the retained history.
                ChangeQuery query = new(_range) { ProgressInterval = TimeSpan.FromSeconds(5) };
                await foreach (ChangeBatch batch in
                    _store.WatchAsync(query.ContinueAfter(copy.Position), stop).ConfigureAwait(false))
                {
                    _copy = copy = Apply(copy, batch.Changes.Select(c => (c.Item, c.IsDelete)), batch.Position);
                    retry = 0;
                }
            }
            catch (Exception error)
            {
                _problem = error is ReplicationException or ArgumentException ? error.Message : error.GetType().Name;
                if (error is AccessDeniedException or KeyValueStoreException { IsSafeToRetry: false })
                {
                    _copy = null;
                }

                _loaded.TrySetResult();
            }

            await Task.Delay(schedule.DelayOf(retry), _time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<Copy> ListAsync(CancellationToken stop)
    {
        Copy copy = Copy.Empty;
        await foreach (KeyValuePage page in
            _store.EnumeratePagesAsync(new(_range), ReadConsistency.ConsistentPrefix, stop).ConfigureAwait(false))
        {
            copy = page.Position.HistoryId != 0
                ? Apply(copy, page.Items.Select(item => (item, false)), page.Position)
                : throw new ReplicationException("The store has no revisions to watch yet.");
        }

        return copy;
    }

    private Copy Apply(Copy copy, IEnumerable<(KeyValueItem, bool)> changes, StorePosition position)
    {
        RequireResidency();
        (ImmutableSortedSet<KeyValueItem>.Builder items, long bytes) = (copy.Items.ToBuilder(), copy.Bytes);
        foreach ((KeyValueItem item, bool isDelete) in changes)
        {
            if (items.TryGetValue(item, out KeyValueItem old))
            {
                items.Remove(old);
                bytes -= old.Key.Length + old.Value.Length + EntryOverheadBytes;
            }

            if (!isDelete)
            {
                // A slice would keep its whole response alive.
                items.Add(item with { Key = item.Key.ToArray(), Value = item.Value.ToArray() });
                bytes += item.Key.Length + item.Value.Length + EntryOverheadBytes;
            }
        }

        return bytes <= _maxBytes ? new(items.ToImmutable(), bytes, position) : throw new KeyValueStoreException(
            StoreError.NotReplicated, $"The data exceeds {_maxBytes} bytes. Raise maxBytes, or cache fewer keys.");
    }

    private void RequireResidency()
    {
        if (MayCopy?.Invoke() == false)
        {
            throw new AccessDeniedException("A residency rule forbids a copy in this region.");
        }
    }

    private sealed record Copy(ImmutableSortedSet<KeyValueItem> Items, long Bytes, StorePosition Position)
    {
        public static Copy Empty { get; } = new(
            ImmutableSortedSet.Create<KeyValueItem>(
                Comparer<KeyValueItem>.Create((a, b) => KeyRanges.Compare(a.Key, b.Key))),
            0, default);

        public int CountBefore(ReadOnlyMemory<byte> key)
        {
            int index = Items.IndexOf(new() { Key = key });
            return index < 0 ? ~index : index;
        }
    }
}
