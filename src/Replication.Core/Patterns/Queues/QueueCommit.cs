using Replication.Patterns.Collections;
using Replication.Patterns.Coordination;

namespace Replication.Patterns.Queues;

/// <summary>Adds the messages of one run of a transaction to its commit.</summary>
internal sealed class QueueCommit
{
    private readonly Dictionary<TransactionItem, string> _ids = [];
    private readonly List<MessageClaim> _claims = [];
    private StoreClock? _clock;
    private long _sentAt;

    /// <summary>Gives each message without an id one in the transaction's partition; null if there is no message.
    /// </summary>
    public static QueueCommit? Of(JsonTransaction transaction, TransactionItem[] items)
    {
        QueueCommit? commit = null;
        foreach (TransactionItem item in items)
        {
            if (item.Queued is not [.., var last])
            {
                continue;
            }

            string id = (commit ??= new())._ids[item] = last.Id ?? QueueKeys.NewIdIn(transaction.Snapshot.AnyPartition);
            byte[] key = last.Queue.Keys.Message(id);
            transaction.Snapshot.Require(last.Queue.View.Keys.StoreName, item.Name, key);
            Array.ForEach(item.Queued, write => transaction.Members.Add(write.Queue.View, key));
        }

        return commit;
    }

    /// <summary>Tells the claims of a transaction that did not commit whether the handler or the data decided so.
    /// </summary>
    public static void OnNotCommitted(TransactionItem[] items, JsonTransactionResult result)
    {
        foreach (MessageClaim claim in items.SelectMany(item => item.Queued).Select(write => write.Claim)
            .OfType<MessageClaim>())
        {
            claim.Refusal = result.Status == JsonWriteStatus.Aborted ? null : result;
        }
    }

    /// <summary>Learns the store's time, if a message needs it.</summary>
    public async Task PrepareAsync(IKeyValueStore partition, CancellationToken token)
    {
        _clock = StoreClock.Of(partition);
        if (_ids.Keys.Select(item => item.Queued[^1]).FirstOrDefault(write => write.Message is not null) is { } first)
        {
            await _clock.RefreshAsync(partition, first.Queue.Keys, token).ConfigureAwait(false);
        }

        _sentAt = _clock.Start();
    }

    /// <summary>Adds the writes of a message, and returns the one to its own key; null for any other item.</summary>
    /// <param name="commit">The commit.</param>
    /// <param name="item">The transaction's writes to the key.</param>
    /// <param name="stored">The message that was read; null if it is absent or was not read.</param>
    public TxnOperation? Write(CollectionCommit commit, TransactionItem item, KeyValueItem? stored)
    {
        if (!_ids.TryGetValue(item, out string? id))
        {
            return null;
        }

        foreach (MessageClaim claim in item.Queued.Select(write => write.Claim).OfType<MessageClaim>())
        {
            commit.RequireHeld(LockGuards.None.And(claim.Guard));
            commit.Attach(claim.End);
            _claims.Add(claim);
        }

        QueueWrite last = item.Queued[^1];
        QueueKeys keys = last.Queue.Keys;
        TxnOperation[] writes = last.Message is { } message
            ? keys.Store(id, message with { Due = _clock!.DueAfter(last.Delay) })
            : [TxnOperation.Delete(keys.Message(id))];

        // The old marker may have the key of the new one.
        commit.Write(last.Queue.View, writes[0]);
        commit.Attach([.. stored is { } old ? keys.Unmark(id, old.Value) : [], .. writes[1..]]);
        return writes[0];
    }

    public void OnSent(CommitOutcome outcome)
    {
        if (outcome.Result is { Succeeded: true } result)
        {
            _clock!.Observe(result.Position, _sentAt);
            _claims.ForEach(claim => claim.IsCompleted = true);
        }
    }
}
