using System.Diagnostics;
using Replication.Kv;

namespace Replication.Patterns.Collections;

/// <summary>A new value, or null for a delete, with the outbox rows for a log.</summary>
internal sealed record ItemWrite(byte[]? Value, string? Log, byte[][] Events);

/// <summary>How a write ended, with the ETag of the value that it stored.</summary>
internal readonly record struct ItemOutcome(JsonWriteStatus Status, string? ETag = null);

/// <summary>Writes one item and its events in one transaction.</summary>
internal sealed class ItemWriter(IKeyValueStore store, byte[] key)
{
    // No store takes a larger transaction.
    private const int MaxComparedBytes = 3 << 20;

    public async Task<ItemOutcome> AddAsync(ItemWrite write, CancellationToken token)
    {
        KeyValueTransaction transaction = TransactionOf(write, leaseId: 0).If(TxnCondition.Absent(key));
        return OutcomeOf(write, await store.CommitAsync(transaction, default, token).ConfigureAwait(false))
            ?? new(JsonWriteStatus.AlreadyExists);
    }

    /// <summary>Writes what a function decides for the current item. It returns null for an ETag mismatch.</summary>
    public async Task<ItemOutcome> ChangeAsync(Func<KeyValueItem, ItemWrite?> decide, CancellationToken token)
    {
        Backoff backoff = new(2, 200);
        long lostHistory = 0;
        while (true)
        {
            long start = Stopwatch.GetTimestamp();
            KeyValueReadResult read =
                await store.GetAsync(key, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            if (!read.Found)
            {
                return new(JsonWriteStatus.NotFound);
            }

            if (decide(new() { Key = key, Value = read.Value, ModRevision = read.ModRevision }) is not { } write)
            {
                return new(JsonWriteStatus.ETagMismatch);
            }

            try
            {
                if (OutcomeOf(write, await CommitIfUnchangedAsync(read, write, token).ConfigureAwait(false)) is { } end)
                {
                    return end;
                }
            }
            catch (KeyValueStoreException error) when (read.Position.HistoryId != lostHistory && error.Error
                is StoreError.SessionLost or StoreError.TokenForeign or StoreError.FutureRevision)
            {
                // The next read tells whether the item has survived.
                lostHistory = read.Position.HistoryId;
            }

            await Task.Delay(backoff.NextConflictDelay(Stopwatch.GetElapsedTime(start)), token).ConfigureAwait(false);
        }
    }

    // A failover since the read may have reused the revision, so the write names the history of the read. A quorum
    // recovery can even keep another write under a revision of that history, which comparing the value detects.
    private async Task<TransactionResult> CommitIfUnchangedAsync(
        KeyValueReadResult read, ItemWrite write, CancellationToken token)
    {
        CommitOptions options = new() { Session = SessionToken.PinnedAt(read.Position) };
        KeyValueTransaction transaction = AtRevision();
        if (read.Value.Length + transaction.ThenOperations.Sum(each => (long)each.Value.Length) <= MaxComparedBytes)
        {
            try
            {
                transaction.If(TxnCondition.Value(key, TxnComparison.Equal, read.Value));
                return await store.CommitAsync(transaction, options, token).ConfigureAwait(false);
            }
            catch (ArgumentException)
            {
                // Only the store knows its limits. The write may fit without the old value.
                transaction = AtRevision();
            }
        }

        return await store.CommitAsync(transaction, options, token).ConfigureAwait(false);

        KeyValueTransaction AtRevision() =>
            TransactionOf(write, read.LeaseId).If(TxnCondition.ModRevision(key, TxnComparison.Equal, read.ModRevision));
    }

    private KeyValueTransaction TransactionOf(ItemWrite write, long leaseId) => new KeyValueTransaction()
        .Then(write.Value is null ? TxnOperation.Delete(key) : TxnOperation.Put(key, write.Value, leaseId: leaseId))
        .Then(write.Log is null ? [] : OutboxRows.PutsOf(store.Name, write.Log, write.Events));

    private ItemOutcome? OutcomeOf(ItemWrite write, TransactionResult result)
    {
        KeyValueItem written = new() { Key = key, Value = write.Value, ModRevision = result.Revision };
        return result.EnsureCommitted().Succeeded
            ? new(JsonWriteStatus.Succeeded, write.Value is null ? null : ETags.Of(written))
            : null;
    }
}
