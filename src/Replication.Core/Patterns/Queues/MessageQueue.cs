using System.Runtime.CompilerServices;
using System.Text;
using Replication.Patterns.Collections;

namespace Replication.Patterns.Queues;

/// <summary>The calls of a queue that do not depend on the type of its messages. Thread-safe.</summary>
/// <param name="Keys">Its keys.</param>
/// <param name="View">Its store and durability, in the form that transactions know from collections.</param>
internal sealed record MessageQueue(QueueKeys Keys, CollectionView View)
{
    private const int DeadPerPage = 32;

    private static readonly TimeSpan MaxDelay = TimeSpan.FromDays(3650);

    public static MessageQueue Of(PartitionedStore store, string name)
    {
        ArgumentNullException.ThrowIfNull(store);
        return Of(store.Name, name, _ => Task.FromResult(store));
    }

    public static MessageQueue Of(string store, string name, Func<CancellationToken, Task<PartitionedStore>> open)
    {
        QueueKeys keys = new(name);
        return new(keys, new(new(store, keys.Prefix, open), new()));
    }

    public static TimeSpan CheckDelay(TimeSpan delay) => delay >= TimeSpan.Zero && delay <= MaxDelay
        ? delay
        : throw new ArgumentOutOfRangeException(
            nameof(delay), $"The delay is {delay}; it must be from 0 to {MaxDelay.TotalDays} days.");

    public async Task<bool> EnqueueAsync(StoredMessage message, string? id, TimeSpan delay, CancellationToken token)
    {
        PartitionedStore store = await View.OpenDirectlyAsync(token).ConfigureAwait(false);
        KeyValueTransaction write = new();
        if (id is null)
        {
            id = QueueKeys.NewIdIn(store.Partitions[Random.Shared.Next(store.Partitions.Count)].Name);
        }
        else
        {
            write.If(TxnCondition.Absent(Keys.Message(id)));
        }

        IKeyValueStore partition = View.Apply(store.PartitionFor(Keys.Message(id)));
        var clock = StoreClock.Of(partition);
        await clock.RefreshAsync(partition, Keys, token).ConfigureAwait(false);
        write.Then(Keys.Store(id, message with { Due = clock.DueAfter(delay) }));
        return (await clock.CommitAsync(partition, write, token).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>Deletes a message in any state. Returns whether it existed.</summary>
    public Task<bool> CancelAsync(string id, CancellationToken token) => DeleteAsync(id, Keys.Message, token);

    /// <summary>Deletes a message unless it has been retried since it was listed. Returns whether it was dead.
    /// </summary>
    public Task<bool> DeleteDeadAsync(string id, CancellationToken token) => DeleteAsync(id, Keys.Dead, token);

    /// <summary>Makes a dead message wait again, with all its retries. Returns whether it was dead.</summary>
    public Task<bool> RetryAsync(string id, CancellationToken token) => ChangeAsync(
        id, Keys.Dead,
        async (partition, stored) =>
        {
            StoredMessage message = StoredMessage.TryDecode(stored) ?? throw new ReplicationException(
                $"The value of key '{Keys.TextOf(QueueKeyKind.Message, id)}' is not a message, so no handler can "
                + "take it. Delete the message.");
            var clock = StoreClock.Of(partition);
            await clock.RefreshAsync(partition, Keys, token).ConfigureAwait(false);
            return
            [
                TxnOperation.Delete(Keys.Dead(id)),
                .. Keys.Store(id, message with { Due = clock.DueAfter(TimeSpan.Zero), Failures = 0 }),
            ];
        },
        token);

    public async IAsyncEnumerable<DeadMessage> ListDeadAsync([EnumeratorCancellation] CancellationToken token)
    {
        PartitionedStore store = await View.OpenDirectlyAsync(token).ConfigureAwait(false);
        foreach (IKeyValueStore partition in store.Partitions)
        {
            for (RangeQuery? query = new(Keys.RangeOf(QueueKeyKind.Dead)) { Limit = DeadPerPage }; query is not null;)
            {
                KeyValuePage page =
                    await partition.ReadRangeAsync(query, ReadConsistency.Linearizable, token).ConfigureAwait(false);
                DeadMessage?[] messages = await Task
                    .WhenAll(page.Items.Select(each => ReadDeadAsync(partition, each, token))).ConfigureAwait(false);
                foreach (DeadMessage message in messages.OfType<DeadMessage>())
                {
                    yield return message;
                }

                query = page.HasMore ? query.ContinueAfter(page.Items[^1].Key) : null;
            }
        }
    }

    private async Task<DeadMessage?> ReadDeadAsync(
        IKeyValueStore partition, KeyValueItem marker, CancellationToken token)
    {
        if (QueueKeys.Parse(marker.Key.Span) is not { Id: var id })
        {
            return null;
        }

        // A message that is newer than its marker has been retried since.
        KeyValueReadResult read =
            await partition.GetAsync(Keys.Message(id), ReadConsistency.Linearizable, token).ConfigureAwait(false);
        StoredMessage? message = StoredMessage.TryDecode(read.Value);
        return !read.Found || (read.ModRevision > marker.ModRevision && message is { Failures: 0 }) ? null : new()
        {
            Id = id,
            Json = Encoding.UTF8.GetString((message?.Data ?? read.Value).Span),
            Attempts = (message?.Failures ?? 0) + 1,
            DueAt = DateTimeOffset.FromUnixTimeMilliseconds(message?.Due ?? 0),
            Error = Encoding.UTF8.GetString(marker.Value.Span),
        };
    }

    private Task<bool> DeleteAsync(string id, Func<string, byte[]> requiredKeyOf, CancellationToken token) =>
        ChangeAsync(
            id, requiredKeyOf, (_, stored) => new([TxnOperation.Delete(Keys.Message(id)), .. Keys.Unmark(id, stored)]),
            token);

    // Writes if the message and another of its keys exist, and returns whether they did.
    private async Task<bool> ChangeAsync(
        string id, Func<string, byte[]> requiredKeyOf,
        Func<IKeyValueStore, ReadOnlyMemory<byte>, ValueTask<TxnOperation[]>> writesOf, CancellationToken token)
    {
        byte[] key = Keys.Message(QueueKeys.CheckId(id));
        IKeyValueStore partition =
            View.Apply((await View.OpenDirectlyAsync(token).ConfigureAwait(false)).PartitionFor(key));
        while (true)
        {
            KeyValueReadResult read =
                await partition.GetAsync(key, ReadConsistency.Linearizable, token).ConfigureAwait(false);
            if (!read.Found)
            {
                await DurabilityBarrier.WaitAsync(partition, partition.Traits.Durability, key, read.Position, token)
                    .ConfigureAwait(false);
                return false;
            }

            KeyValueTransaction write = new KeyValueTransaction()
                .If(TxnCondition.ModRevision(key, TxnComparison.Equal, read.ModRevision))
                .If(TxnCondition.Exists(requiredKeyOf(id)))
                .Then(await writesOf(partition, read.Value).ConfigureAwait(false))
                .Else(TxnOperation.GetRange(new(KeyRange.Key(key)) { KeysOnly = true }));
            TransactionResult result =
                await StoreClock.Of(partition).CommitAsync(partition, write, token).ConfigureAwait(false);
            if (result.Succeeded || (result.Results[0].Items is [var same] && same.ModRevision == read.ModRevision))
            {
                return result.Succeeded;
            }
        }
    }
}
