using System.Runtime.CompilerServices;
using System.Text;
using Replication.Kv.Transactions;

namespace Replication.Patterns.Coordination;

/// <summary>The keys of a lock or election: one leased key per contender. The oldest one holds the lock.</summary>
/// <remarks>The store stamps each key with its revision, so neighbors in the queue are neighbors in key order. Keys
/// that release 0.2 or a custom store has put have no stamp. They sort first, and must all be read to find their order.
/// </remarks>
internal sealed class LockQueue
{
    private readonly string _prefix;
    private readonly KeyRange _range;
    private Backoff _watchBackoff = new();

    private LockQueue(IKeyValueStore store, string root, string name)
    {
        ArgumentNullException.ThrowIfNull(store);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _prefix = PrefixOf(root, name);
        (Store, _range) = (store, KeyRange.Prefix(_prefix));
    }

    public IKeyValueStore Store { get; }

    private int StampOffset => _range.From.Length;

    public static LockQueue OfLock(IKeyValueStore store, string name) => new(store, LibraryKeys.Locks, name);

    public static LockQueue OfElection(IKeyValueStore store, string name) => new(store, LibraryKeys.Elections, name);

    // Without escaping, the queue of "a" would include that of "a/b".
    public static string PrefixOf(string root, string name) =>
        $"{root}/{new StringBuilder(name).Replace("%", "%25").Replace("/", "%2F")}/";

    /// <inheritdoc cref="LocalContenders.Enter"/>
    public LocalContenders Enter() => LocalContenders.Enter(Store, _prefix);

    /// <summary>Adds a key to the end of the queue. Not idempotent.</summary>
    public async Task<Place> JoinAsync(byte[] value, long leaseId, CancellationToken cancellationToken)
    {
        byte[] key = ValueFormats.Encode($"{_prefix}{Guid.NewGuid():N}");
        KeyValueTransaction join =
            new KeyValueTransaction().Then(TxnOperation.Put(key, value, leaseId: leaseId).StampedAt(StampOffset));
        TransactionResult result = await Store.TryCommitAsync(join, default, cancellationToken).ConfigureAwait(false);
        key = result.EnsureCommitted().Results is [{ Number: > 0 and long revision }]
            ? KeyStamp.Apply(key, StampOffset, revision)
            : key;
        return new(key, result.Position);
    }

    /// <summary>Deletes the holder's key, and finds the next holder in the same commit.</summary>
    /// <returns>The new front of the queue; null if only a read can tell.</returns>
    public async Task<State?> HandOverAsync(ReadOnlyMemory<byte> key)
    {
        KeyValueTransaction release = new KeyValueTransaction()
            .Then(TxnOperation.Delete(key), TxnOperation.GetRange(new(_range) { Limit = 1, KeysOnly = true }));
        try
        {
            TransactionResult result = await Store.TryCommitAsync(release).ConfigureAwait(false);
            return result is { Outcome: WriteOutcome.Committed, Results: [_, { Items: [var first] } front] }
                && (!front.HasMore || IsStamped(first.Key)) ? new([first], result.Position) : null;
        }
        catch (Exception)
        {
            // The revocation deletes the key too, and the next holder's read reports a lasting error.
            return null;
        }
    }

    /// <summary>Reads a part of the queue that includes the holder.</summary>
    public async Task<State> ReadFrontAsync(CancellationToken cancellationToken)
    {
        KeyValuePage page = await ReadPageAsync(new(_range) { Limit = 1 }, cancellationToken).ConfigureAwait(false);
        return !page.HasMore || IsStamped(page.Items[0].Key)
            ? State.Of([page])
            : await ReadPagesAsync(_range, untilStamped: true, cancellationToken).ConfigureAwait(false);
    }

    public Task<State> ReadFrontWithRetryAsync(CancellationToken cancellationToken) =>
        Backoff.RetryAsync(() => ReadFrontAsync(cancellationToken), default, cancellationToken);

    /// <summary>Reads a part of the queue that includes a key and, unless it is the oldest, an older one.</summary>
    public async Task<State> ReadAheadAsync(byte[] key, CancellationToken cancellationToken)
    {
        KeyRange range = _range;
        if (IsStamped(key))
        {
            range = _range.Through(key, reverse: false);
            KeyValuePage page = await ReadPageAsync(new(range) { Limit = 2, Reverse = true }, cancellationToken)
                .ConfigureAwait(false);
            if (!page.HasMore || (page.Items is [_, var ahead] && IsStamped(ahead.Key)))
            {
                return State.Of([page]);
            }
        }

        return await ReadPagesAsync(range, untilStamped: false, cancellationToken).ConfigureAwait(false);
    }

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
            State state = await ReadFrontWithRetryAsync(cancellationToken).ConfigureAwait(false);
            if (previous is null || state.Leader != previous.Leader)
            {
                yield return state.Leader;
            }

            previous = state;
            KeyRange keys = state.Entries is [var first, ..] ? KeyRange.Key(first.Key) : _range;
            await WaitForChangeAsync(keys, state.Position, cancellationToken).ConfigureAwait(false);
        }
    }

    private bool IsStamped(ReadOnlyMemory<byte> key) => key.Span[StampOffset..] is [KeyStamp.Marker, ..];

    private ValueTask<KeyValuePage> ReadPageAsync(RangeQuery query, CancellationToken cancellationToken) =>
        Store.ReadRangeAsync(query, ReadConsistency.Linearizable, cancellationToken);

    private async Task<State> ReadPagesAsync(KeyRange range, bool untilStamped, CancellationToken cancellationToken)
    {
        List<KeyValuePage> pages = [];
        await foreach (KeyValuePage page in Store
            .EnumeratePagesAsync(new RangeQuery(range), ReadConsistency.Linearizable, cancellationToken)
            .ConfigureAwait(false))
        {
            pages.Add(page);
            if (untilStamped && page.Items is [.., var last] && IsStamped(last.Key))
            {
                break;
            }
        }

        return State.Of(pages);
    }

    /// <summary>A contender's key, and when it was created.</summary>
    public sealed record Place(byte[] Key, StorePosition JoinedAt);

    /// <summary>Some contenders at one position, oldest first.</summary>
    public sealed record State(List<KeyValueItem> Entries, StorePosition Position)
    {
        public ElectionLeader? Leader => Entries is [var first, ..]
            ? new(first.ValueAsString(), new FencingToken(Position.Epoch, first.CreateRevision))
            : null;

        public static State Of(List<KeyValuePage> pages) =>
            new([.. pages.SelectMany(page => page.Items).OrderBy(item => item.CreateRevision)], pages[0].Position);
    }
}
