using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Reuses the arguments of writes. All calls begin before the first await, so they also meet a handle that is
/// not ready yet.</summary>
internal static class BufferCases
{
    public const string Name = "Writes copy their arguments before the call returns";

    public static async Task StoreAsync(IKeyValueStore store)
    {
        Memory<byte> text = "abcdefgh1".Select(letter => (byte)letter).ToArray();
        ReadOnlyMemory<byte> keys = text, one = text[8..];
        KeyValueBatch batch = new KeyValueBatch().Put(keys[3..4], one);
        KeyValueTransaction transaction = Txn(TxnOperation.Put(keys[5..6], one));
        Task<TentativeWrite> tentative = store.WriteTentativeAsync(Txn(TxnOperation.Put(keys[6..7], one))).AsTask();
        Task writes = Task.WhenAll(
            store.TryPutAsync(keys[..1], one).AsTask(),
            store.TryAppendAsync(keys[1..2], one).AsTask(),
            store.TryCompareAndSetAsync(keys[2..3], null, one).AsTask(),
            store.TryWriteAsync(batch).AsTask(),
            store.TryCommitBatchAsync(new KeyValueBatch().Put(keys[4..5], one), default).AsTask(),
            store.TryCommitAsync(transaction).AsTask());
        text.Span.Fill((byte)'x');
        batch.Put(keys, one);
        transaction.Then(TxnOperation.Put("late", "1"));
        await writes;
        await store.SettledAsync(await tentative);
        Expect.Equal("a=1 b=1 c=1 d=1 e=1 f=1 g=1", await store.DumpAsync());

        "ab12"u8.CopyTo(text.Span);
        writes = Task.WhenAll(
            store.TryDeleteAsync(keys[..1]).AsTask(),
            store.TryCompareAndSetAsync(keys[1..2], keys[2..3], keys[3..4]).AsTask());
        text.Span.Fill((byte)'x');
        await writes;
        Expect.Equal("b=2 c=1 d=1 e=1 f=1 g=1", await store.DumpAsync());
    }

    public static async Task LogAsync(IReplicatedLog log)
    {
        byte[] value = [(byte)'a'];
        Dictionary<string, string> headers = new() { ["id"] = "1" };
        List<LogMessage> batch = [new(value, headers)];
        Task writes = Task.WhenAll(log.TryAppendBatchAsync(batch).AsTask(), log.TryAppendAsync(value).AsTask());
        (value[0], headers["id"]) = ((byte)'x', "2");
        batch.Add(new(value));
        await writes;
        LogRecord[] records = await log.ReadAsync(1).ToArrayAsync();
        Expect.Sequence(["a", "a"], records.Select(record => record.ReadString()));
        Expect.Sequence(["1"], records.SelectMany(record => record.Headers.Values));
    }
}
