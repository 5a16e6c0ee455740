using System.Diagnostics;
using Replication.Patterns.Coordination;
using Replication.Patterns.Partitioning;

namespace Replication.Patterns.Collections;

/// <summary>Runs a transaction's function until a run ends without a conflict. For one call.</summary>
/// <remarks>A run reads one snapshot, and commits only if every key that it read or wrote is still the same. So it
/// takes effect as if it had run alone at its commit. A run that writes nothing takes effect at its first read,
/// and ends once that state has the durability of its collections.</remarks>
internal sealed class TransactionLoop(
    PartitionedStore store, Func<IKeyValueStore, IKeyValueStore> configure,
    Func<JsonTransaction, Task<JsonTransactionDecision>> function, TimeSpan timeout)
{
    private static readonly AsyncLocal<JsonTransaction?> Running = new();

    private long _lostHistory;

    public static TimeSpan DefaultTimeout { get; } = TimeSpan.FromSeconds(30);

    /// <summary>Gets the locks of the handle that started it. Every result needs them and those of its collections.
    /// </summary>
    public LockGuards Locks { get; init; } = LockGuards.None;

    /// <summary>Refuses a read or write that a transaction's function makes past its transaction.</summary>
    public static void RequireOutside(string storeName)
    {
        if (Running.Value is { IsClosed: false } transaction && transaction.Snapshot.IsOf(storeName))
        {
            throw new InvalidOperationException(
                $"A transaction's function cannot use store '{storeName}' directly, because the commit could neither "
                + "validate nor undo that. Use tx.GetAsync, tx.Add, tx.Replace, tx.Upsert and tx.Delete. Run pages, "
                + "lookups and other transactions before it.");
        }
    }

    public async Task<JsonTransactionResult> RunAsync(CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(function);
        ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
        RequireOutside(store.Name);
        Backoff backoff = new(2, 200);
        long began = Stopwatch.GetTimestamp();
        for (int runs = 1; ; runs++)
        {
            token.ThrowIfCancellationRequested();
            long start = Stopwatch.GetTimestamp();
            if (await TryRunAsync(token).ConfigureAwait(false) is { } result)
            {
                return result;
            }

            TimeSpan left = timeout - Stopwatch.GetElapsedTime(began);
            if (left <= TimeSpan.Zero)
            {
                throw new WriteFailedException(WriteOutcome.ConditionFailed, RejectReason.None)
                {
                    Scope = $" Other writes to store '{store.Name}' conflicted with all {runs} runs of the transaction "
                        + $"within {timeout}. Retry, read fewer items, or spread the writes to a hot item.",
                };
            }

            TimeSpan pause = backoff.NextConflictDelay(Stopwatch.GetElapsedTime(start));
            await Task.Delay(pause < left ? pause : left, token).ConfigureAwait(false);
        }
    }

    // Returns null after a conflict.
    private async Task<JsonTransactionResult?> TryRunAsync(CancellationToken token)
    {
        TransactionSnapshot snapshot = new(store, configure, token);
        JsonTransaction transaction = new(snapshot);
        try
        {
            return await FinishAsync(await DecideAsync(transaction).ConfigureAwait(false), token).ConfigureAwait(false);
        }
        catch (Exception) when (snapshot.IsLost)
        {
            // A commit is sent only after all reads have succeeded.
            return null;
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
        {
            throw transaction.Members.NotMergeable() ?? new(
                error.Error,
                $"An active-active link merges a collection of the transaction in store '{store.Name}'. A transaction "
                + "cannot hold across clusters. Choose prefixes that are not merged.");
        }
    }

    private async Task<JsonTransactionDecision> DecideAsync(JsonTransaction transaction)
    {
        Running.Value = transaction;
        try
        {
            JsonTransactionDecision decision = await function(transaction).ConfigureAwait(false);
            return decision?.Transaction == transaction ? decision : throw new InvalidOperationException(
                "The function must return Commit() or Abort() of the transaction that it was given.");
        }
        finally
        {
            transaction.Close();
            await ((Task)transaction.Snapshot.CompleteAsync()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<JsonTransactionResult?> FinishAsync(JsonTransactionDecision decision, CancellationToken token)
    {
        (TransactionSnapshot snapshot, TransactionMembers members) =
            (decision.Transaction.Snapshot, decision.Transaction.Members);
        (TransactionItem[] items, (string, byte[])[] events) = decision.Transaction.Close();
        items = decision.Status == JsonWriteStatus.Succeeded ? items : [];
        ItemRead[] stored = await PartitionCalls.EachAsync<TransactionItem, ItemRead>(
            items, (item, _) => new(snapshot.ReadAsync(item.Name, item.Key)), token).ConfigureAwait(false);
        ItemRead[] reads = await snapshot.CompleteAsync().ConfigureAwait(false);
        LockGuards locks = Locks.And(members.Locks);
        if (reads is not [{ Position: var position }, ..])
        {
            await locks.CheckAsync(snapshot.Partition ?? locks.PartitionIn(store), token).ConfigureAwait(false);
            return new() { Status = decision.Status, Reason = decision.Reason };
        }

        await members.OpenAsync(snapshot.Partition!, position, token).ConfigureAwait(false);
        ItemState[] states = [.. items.Zip(stored, (item, read) => item.Apply(read.Item))];
        int failed = Array.FindIndex(states, state => state.Status != JsonWriteStatus.Succeeded);
        try
        {
            if (failed >= 0 || (items is [] && decision.Attachment is null))
            {
                await locks.CheckAsync(snapshot.Partition!, token).ConfigureAwait(false);
                WriteDurability reached =
                    await members.ConfirmAsync(snapshot.Partition!, reads[0], token).ConfigureAwait(false);
                members.Sessions.ToList().ForEach(session => session.Observe(position));
                return new()
                {
                    Status = failed < 0 ? decision.Status : states[failed].Status,
                    Key = failed < 0 ? null : items[failed].Name,
                    Reason = decision.Reason,
                    Durability = reached,
                    SessionToken = SessionToken.At(position),
                };
            }

            CollectionCommit commit = new();
            commit.RequireHeld(locks);
            Array.ForEach(reads, commit.RequireUnchanged);
            foreach ((TransactionItem item, ItemState state) in items.Zip(states))
            {
                commit.Write(item.Writers.Last(), state.Operation!);
            }

            IKeyValueStore partition = members.Configure(snapshot.Partition!, items.SelectMany(item => item.Writers));
            commit.Publish(events);
            commit.Attach(decision.Attachment?.Invoke(partition.Traits.Durability));
            token.ThrowIfCancellationRequested();
            CommitOutcome outcome = await commit.SendAsync(partition, token).ConfigureAwait(false);
            return outcome.IsConflict ? null : ResultOf(outcome, items.Zip(states));
        }
        catch (KeyValueStoreException error)
            when (position.HistoryId != _lostHistory && CollectionCommit.IsHistoryLost(error))
        {
            // If the next run reads the same history, it is a session's token that the store refuses.
            _lostHistory = position.HistoryId;
            return null;
        }
    }

    private static JsonTransactionResult ResultOf(
        CommitOutcome outcome, IEnumerable<(TransactionItem Item, ItemState State)> written) =>
        outcome.Result is not { } result
        ? new() { Status = outcome.Status, IndexName = outcome.IndexName, Durability = outcome.Durability }
        : new()
        {
            Status = outcome.Status,
            Durability = result.Durability,
            SessionToken = result.SessionToken,
            ETags = written.Where(each => each.State.Item is not null)
                .ToDictionary(each => each.Item.Name, each => ETags.Of(each.State.Operation!, result.Revision)),
        };
}
