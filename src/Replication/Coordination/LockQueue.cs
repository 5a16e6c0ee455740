using System.Runtime.CompilerServices;
using System.Text;
using Replication.Errors;
using Replication.Kv;

namespace Replication.Coordination;

/// <summary>The keys of a lock or election: one leased key per contender. The oldest one holds the lock.</summary>
internal sealed class LockQueue
{
    private readonly string _prefix;
    private readonly KeyRange _range;
    private Backoff _watchBackoff = new();

    private LockQueue(IKeyValueStore store, string root, string name)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentException.ThrowIfNullOrEmpty(name);

        // Without escaping, the queue of "a" would include that of "a/b".
        _prefix = $"{root}/{new StringBuilder(name).Replace("%", "%25").Replace("/", "%2F")}/";
        (Store, _range) = (store, KeyRange.Prefix(_prefix));
    }

    public IKeyValueStore Store { get; }

    public static LockQueue OfLock(IKeyValueStore store, string name) => new(store, "_locks", name);

    public static LockQueue OfElection(IKeyValueStore store, string name) => new(store, "_elections", name);

    public byte[] NewKey() => ValueFormats.Encode($"{_prefix}{Guid.NewGuid():N}");

    public async Task<State> ReadAsync(CancellationToken cancellationToken)
    {
        List<KeyValuePage> pages = await Store
            .EnumeratePagesAsync(new RangeQuery(_range), ReadConsistency.Linearizable, cancellationToken)
            .ToListAsync(cancellationToken).ConfigureAwait(false);
        return new([.. pages.SelectMany(page => page.Items).OrderBy(item => item.CreateRevision)], pages[0].Position);
    }

    public Task<State> ReadWithRetryAsync(CancellationToken giveUp, CancellationToken cancellationToken) =>
        Backoff.RetryAsync(() => ReadAsync(cancellationToken), giveUp, cancellationToken);

    /// <summary>Waits until a key may have changed. The caller must read the queue again to know.</summary>
    public async Task WaitForChangeAsync(KeyRange keys, StorePosition after, CancellationToken cancellationToken)
    {
        try
        {
            // Progress notifications reveal a new epoch that left the keys unchanged.
            ChangeQuery query = new(keys) { ProgressInterval = TimeSpan.FromSeconds(2) };
            await Store.WatchAsync(query.ContinueAfter(after), cancellationToken)
                .AnyAsync(batch => batch.Changes.Count > 0 || batch.Position.Epoch > after.Epoch, cancellationToken)
                .ConfigureAwait(false);
            _watchBackoff = new();
        }
        catch (ReplicationException)
        {
            // The next read recovers from compaction or a new epoch, and reports a lasting error of the store.
            await _watchBackoff.DelayAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public async IAsyncEnumerable<ElectionLeader?> ObserveAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        State? previous = null;
        while (true)
        {
            State state = await ReadWithRetryAsync(default, cancellationToken).ConfigureAwait(false);
            if (previous is null || state.Leader != previous.Leader)
            {
                yield return state.Leader;
            }

            previous = state;
            KeyRange keys = state.Entries is [var first, ..] ? KeyRange.Key(first.Key) : _range;
            await WaitForChangeAsync(keys, state.Position, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>The contenders at one position, oldest first.</summary>
    public sealed record State(List<KeyValueItem> Entries, StorePosition Position)
    {
        public ElectionLeader? Leader => Entries is [var first, ..]
            ? new(first.ValueAsString(), new FencingToken(Position.Epoch, first.CreateRevision))
            : null;
    }
}
