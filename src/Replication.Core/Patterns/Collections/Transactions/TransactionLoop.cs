using Replication.Api.Optimistic;
using Replication.Patterns.Coordination;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Collections;

/// <summary>Runs a transaction's function until a run ends without a conflict. For one call.</summary>
/// <remarks>A run reads one snapshot, and commits only if every key that it read or wrote is still the same. So it
/// takes effect as if it had run alone at its commit. A run that writes nothing takes effect when its reads are
/// known to be linearizable, and ends once they have the durability of its collections.</remarks>
internal sealed class TransactionLoop(
    PartitionedStore store, Func<IKeyValueStore, IKeyValueStore> configure,
    Func<JsonTransaction, Task<JsonTransactionDecision>> function, TimeSpan timeout)
{
    public static TimeSpan DefaultTimeout { get; } = TimeSpan.FromSeconds(30);

    /// <summary>Gets the locks of the handle that started it. Every result needs them and those of its collections.
    /// </summary>
    public LockGuards Locks { get; init; } = LockGuards.None;

    /// <inheritdoc cref="OptimisticCall.Guess"/>
    public HandedState? Guess { get; init; }

    public async Task<JsonTransactionResult> RunAsync(CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(function);
        ArgumentOutOfRangeException.ThrowIfLessThan(timeout, TimeSpan.Zero);
        RunningFunction.RequireOutside(store.Name);
        OptimisticCall call = new(timeout, token) { Guess = Guess };
        JsonTransaction? transaction = null;
        try
        {
            JsonTransactionResult result = (await call.RunAsync(store.Name, TryRunAsync).ConfigureAwait(false))!;
            if (!result.Succeeded)
            {
                QueueCommit.OnNotCommitted(transaction!.Close().Items, result);
            }

            return result;
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.NotMergeable)
        {
            throw transaction!.Members.NotMergeable() ?? new(
                error.Error,
                $"An active-active link merges a collection of the transaction in store '{store.Name}'. A transaction "
                + "cannot hold across clusters. Choose prefixes that are not merged.");
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.NotAnInteger
            && transaction!.Close().Items.Where(item => !item.Writers.Any()).ToArray() is [_, ..] counters)
        {
            // The store names only the number of an operation, which the caller has never seen.
            throw TransactionItem.NotAnInteger(string.Join("' or '", counters.Take(5).Select(item => item.Name)));
        }

        async Task<JsonTransactionResult?> TryRunAsync()
        {
            transaction = new(new(store, configure, call));
            return await FinishAsync(call, await DecideAsync(transaction).ConfigureAwait(false), token)
                .ConfigureAwait(false);
        }
    }

    private async Task<JsonTransactionDecision> DecideAsync(JsonTransaction transaction)
    {
        RunningFunction.Enter(name => !transaction.IsClosed && transaction.Snapshot.IsOf(name));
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

    // Returns null if the run must be repeated.
    private async Task<JsonTransactionResult?> FinishAsync(
        OptimisticCall call, JsonTransactionDecision decision, CancellationToken token)
    {
        (TransactionSnapshot snapshot, TransactionMembers members) =
            (decision.Transaction.Snapshot, decision.Transaction.Members);
        (TransactionItem[] items, (string, byte[])[] events) = decision.Transaction.Close();
        items = decision.Status == JsonWriteStatus.Succeeded ? items : [];
        var messages = QueueCommit.Of(decision.Transaction, items);
        Task<ItemRead>?[] stored =
            Array.ConvertAll(items, item => item.NeedsRead ? snapshot.ReadAsync(item.Name, item.Key) : null);
        ItemRead[] reads = await snapshot.CompleteAsync().ConfigureAwait(false);
        LockGuards locks = Locks.And(members.Locks);
        if (reads is [] && items is [])
        {
            await locks.CheckAsync(snapshot.Partition ?? locks.PartitionIn(store), token).ConfigureAwait(false);
            return new() { Status = decision.Status, Reason = decision.Reason };
        }

        StorePosition position = reads is [var first, ..] ? first.Position : default;
        await members.OpenAsync(snapshot.Partition!, position, token).ConfigureAwait(false);
        ItemState[] states = [.. items.Zip(stored, (item, read) =>
            read is null ? new(null, item.Increment, JsonWriteStatus.Succeeded) : item.Apply(read.Result.Item))];
        int failed = Array.FindIndex(states, state => state.Status != JsonWriteStatus.Succeeded);
        if (failed >= 0 || (items is [] && decision.Attachment is null))
        {
            if (!await call.ConfirmAsync().ConfigureAwait(false))
            {
                return null;
            }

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

        CollectionCommit commit = new() { ClaimId = call.ClaimId };
        commit.RequireHeld(locks);
        Array.ForEach(reads, commit.RequireUnchanged);
        IKeyValueStore partition = members.Configure(snapshot.Partition!, items.SelectMany(item => item.Writers));
        await (messages?.PrepareAsync(partition, token) ?? Task.CompletedTask).ConfigureAwait(false);
        (string, TxnOperation)[] writes = [.. items.Select((item, i) =>
            (item.Name, messages?.Write(commit, item, stored[i]?.Result.Item) ?? Write(commit, item, states[i])))];
        commit.Publish(events);
        commit.Attach(decision.Attachment?.Invoke(partition.Traits.Durability) ?? []);
        if (!await call.BeginCommitAsync(writes).ConfigureAwait(false))
        {
            return null;
        }

        CommitOutcome outcome = await commit.SendAsync(partition, token).ConfigureAwait(false);
        call.EndCommit(outcome.Result);
        messages?.OnSent(outcome);
        return outcome.IsConflict ? null : ResultOf(outcome, items.Zip(states));
    }

    private static TxnOperation Write(CollectionCommit commit, TransactionItem item, ItemState state)
    {
        commit.Write(item.Writers.LastOrDefault(), state.Operation!);
        return state.Operation!;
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
            ETags = new(() => written.Where(each => each.State.Item is not null)
                .ToDictionary(each => each.Item.Name, each => ETags.Of(each.State.Operation!, result.Revision))),
        };
}
