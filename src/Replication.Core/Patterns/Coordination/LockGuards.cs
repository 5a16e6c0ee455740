using Replication.Primitives;

namespace Replication.Patterns.Coordination;

/// <summary>The locks that must all be held for a write, or for an answer in place of one. Immutable.</summary>
internal sealed class LockGuards
{
    private readonly TxnCondition[] _guards;

    private LockGuards(TxnCondition[] guards) => _guards = guards;

    public static LockGuards None { get; } = new([]);

    public IReadOnlyList<TxnCondition> Conditions => _guards;

    /// <summary>Gets the Else branch of a guarded commit, whose results <see cref="ThrowIfLost"/> needs.</summary>
    public TxnOperation[] Reads => Array.ConvertAll(_guards, guard => TxnOperation.Get(guard.Key));

    public LockGuards And(TxnCondition guard)
    {
        ArgumentNullException.ThrowIfNull(guard);
        return guard.LockStore is not null ? And(new LockGuards([guard])) : throw new ArgumentException(
            "The condition is not that of a lock. Pass the Guard of a LockHandle. For a condition on an item, read the "
            + "item in a transaction.", nameof(guard));
    }

    public LockGuards And(LockGuards other) =>
        other._guards is [] ? this : _guards is [] ? other : new([.. _guards.Union(other._guards)]);

    /// <summary>Finds the partition that has the locks; any if the store has none of them.</summary>
    public IKeyValueStore PartitionIn(PartitionedStore store) =>
        store.Partitions.FirstOrDefault(partition => _guards.Any(guard => guard.LockStore == partition.Name))
        ?? store.Partitions[0];

    /// <summary>Refuses a partition that lacks a lock. Its guard would fail there as if the lock were lost.</summary>
    public void RequireIn(IKeyValueStore partition)
    {
        foreach (TxnCondition guard in _guards)
        {
            if (guard.LockStore != partition.Name)
            {
                bool isSameStore = PartitionName.StoreOf(guard.LockStore!) == PartitionName.StoreOf(partition.Name);
                throw new ArgumentException(
                    $"The lock with the key '{KeyOf(guard)}' is in '{guard.LockStore}', so it cannot guard items in "
                    + $"'{partition.Name}'. Nothing was written. " + (isSameStore
                        ? "Give the name of the lock or job the same {tag} as the items' ids."
                        : "Take the lock, or run the job, in the store of the items."));
            }
        }
    }

    /// <summary>Tells a lost lock from another failed condition of a commit that had <see cref="Reads"/>.</summary>
    public void ThrowIfLost(TransactionResult result)
    {
        for (int i = 0; i < _guards.Length && !result.Succeeded; i++)
        {
            Require(_guards[i], result.Results[i].Items is [var item] ? item : default);
        }
    }

    /// <summary>Checks the locks for an answer that writes nothing. Call it after the reads of that answer: a lock that
    /// is still held was held during them.</summary>
    public async Task CheckAsync(IKeyValueStore partition, CancellationToken token)
    {
        RequireIn(partition);
        foreach (TxnCondition guard in _guards)
        {
            KeyValueReadResult read =
                await partition.GetAsync(guard.Key, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            Require(guard, new() { CreateRevision = read.CreateRevision, Value = read.Value });
        }
    }

    // The claim of a message is known by its value, because each attempt has the same key.
    private static void Require(TxnCondition guard, KeyValueItem found)
    {
        bool isClaim = guard.Target == TxnTarget.Value;
        if (isClaim ? !found.Value.Span.SequenceEqual(guard.Bytes.Span) : found.CreateRevision != guard.Number)
        {
            throw new LockLostException(KeyOf(guard)) { IsClaim = isClaim };
        }
    }

    private static string KeyOf(TxnCondition guard) => ValueFormats.Decode(guard.Key);
}
