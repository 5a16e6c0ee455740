namespace Replication;

/// <summary>Makes a result that rests only on reads as durable as a write.</summary>
/// <remarks>A read sees a write once a majority has it. So a retry can find its own first attempt, which ended as
/// Indeterminate because the further copies were missing.</remarks>
internal static class DurabilityBarrier
{
    /// <summary>Waits until all earlier writes have a level. For Quorum it sends nothing.</summary>
    /// <param name="store">The store that was read linearizably.</param>
    /// <param name="level">The level.</param>
    /// <param name="key">A key that the caller may read, so that a policy admits the call.</param>
    /// <param name="basis">The position of the read; default if unknown.</param>
    /// <param name="token">Ends the wait.</param>
    /// <returns>The level reached, which may be the fallback.</returns>
    /// <exception cref="WriteFailedException">The copies cannot exist, or were not confirmed in time.</exception>
    /// <exception cref="KeyValueStoreException">The state that was read has been lost.</exception>
    public static async ValueTask<WriteDurability> WaitAsync(
        IKeyValueStore store, WriteDurability level, ReadOnlyMemory<byte> key, StorePosition basis,
        CancellationToken token)
    {
        if (level == WriteDurability.Quorum)
        {
            return level;
        }

        // Copies have a prefix of the log, so an entry that changes nothing covers all entries before it.
        KeyValueTransaction nothing = new KeyValueTransaction().If(TxnCondition.Exists(key));
        CommitOptions options = new()
        {
            Durability = level,
            Session = basis == default ? null : SessionToken.PinnedAt(basis),
        };
        TransactionResult result = await store.TryCommitAsync(nothing, options, token).ConfigureAwait(false);

        // The standby is away. What was read stays in effect here, so "rejected" would be wrong.
        return result.Reason == RejectReason.CopyRuleUnmet && level is { Link: not null, HasFallback: false }
            ? throw new WriteFailedException(WriteOutcome.Indeterminate, RejectReason.None, result.Detail)
            : result.EnsureCommitted().Durability;
    }
}
