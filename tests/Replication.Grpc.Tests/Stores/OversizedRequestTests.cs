using Google.Protobuf;
using Grpc.Core;

namespace Replication.Grpc.Tests.Stores;

/// <summary>Whichever layer refuses a request, its error gives the subject, the size, the limit and a remedy.</summary>
[Trait("Size", "Large")]
public sealed class OversizedRequestTests : SingleNodeTest
{
    private const string AnyValueLimit = "ValueBytesMax is 1 MiB by default, and at most 2 MiB. Split the";
    private const string AnyBatchLimit = "BatchBytesMax is 2 MiB by default, and at most 3 MiB. Split the";

    private static readonly byte[] Key = [1];

    [Theory]
    [InlineData(true, 5_000_000, AnyValueLimit + " value.")]
    [InlineData(false, 5_000_000, "ValueBytesMax is 1048576, and can be at most 2 MiB. Split the value.")]
    [InlineData(true, 3_000_000, "ValueBytesMax is 1048576, and can be at most 2 MiB. Split the value.")]
    [InlineData(true, 1_500_000, "ValueBytesMax is 1048576. Split the value, or raise the limit on every node.")]
    public async Task A_large_value_is_refused_by_every_write(bool isRemote, int bytes, string limit)
    {
        IKeyValueStore store = StoreOf(isRemote);
        byte[] value = new byte[bytes];
        KeyValueBatch batch = new KeyValueBatch().Delete(Key).Put(Key, value);
        string single = $"The value has {bytes} bytes; {limit}";
        string second = $"The value of operation 1 has {bytes} bytes; {limit}";

        await RefusedAsync(single, async () => await store.TryPutAsync(Key, value));
        await RefusedAsync(single, async () => await store.TryAppendAsync(Key, value));
        await RefusedAsync(second, async () => await store.TryWriteAsync(batch));
        await RefusedAsync(second, async () => await store.TryCommitBatchAsync(batch, default));
        await RefusedAsync(single, async () => await store.TryCommitAsync(TransactionOf(1, value)));
        await RefusedAsync($"{bytes} bytes; {limit}", async () => await store.TryCompareAndSetAsync(Key, Key, value));
        await RefusedAsync($"{bytes} bytes; {limit}", async () => await store.TryCompareAndSetAsync(Key, value, Key));

        Assert.False((await store.GetAsync(Key)).Found);
    }

    [Fact]
    public async Task Many_legal_values_are_refused_with_the_limit_of_a_batch()
    {
        IKeyValueStore store = StoreOf(isRemote: true);
        byte[] value = new byte[1_000_000];
        KeyValueBatch batch = new();
        for (int i = 0; i < 5; i++)
        {
            batch.Put(Key, value);
        }

        await RefusedAsync($"bytes encoded; {AnyBatchLimit} batch.", async () => await store.TryWriteAsync(batch));
        await RefusedAsync(
            $"bytes; {AnyBatchLimit} transaction.", async () => await store.TryCommitAsync(TransactionOf(5, value)));
    }

    [Theory]
    [InlineData(true, 5_000_000, AnyValueLimit + " record.")]
    [InlineData(false, 5_000_000, "ValueBytesMax is 1048576, and can be at most 2 MiB. Split the record.")]
    [InlineData(true, 1_500_000, "ValueBytesMax is 1048576. Split the record, or raise the limit on every node.")]
    public async Task A_large_record_is_refused_by_every_append(bool isRemote, int bytes, string limit)
    {
        IReplicatedLog log = LogOf(isRemote);
        await using LogProducer producer = log.CreateProducer();
        byte[] record = new byte[bytes];

        await RefusedAsync($"The record has {bytes} bytes; {limit}", async () => await log.TryAppendAsync(record));
        await RefusedAsync(
            $"The record has {bytes} bytes; {limit}", async () => await log.TryAppendBatchAsync([new(record)]));
        await RefusedAsync(
            $"The record has {bytes} bytes; ValueBytesMax", async () => await producer.TryAppendAsync(record));
        LogMessage labeled = new(new byte[1], new Dictionary<string, string> { ["h"] = new('x', 9_998) });
        await RefusedAsync(
            "The batch has 2000000 bytes of values and headers",
            async () => await log.TryAppendBatchAsync([.. Enumerable.Repeat(labeled, 200)]));
    }

    [Fact]
    public async Task Any_other_request_is_refused_with_the_message_limit_also_for_a_generated_client()
    {
        const string Limit = "bytes; a node accepts at most 4194304 in one message. Send fewer or smaller";
        byte[] key = new byte[5_000_000];
        Grpc.Api.V1.GetRequest raw = new() { Group = "kv", Key = ByteString.CopyFrom(key) };

        await RefusedAsync(Limit, async () => await StoreOf(isRemote: true).GetAsync(key));
        RpcException error = await Assert.ThrowsAsync<RpcException>(() => Channel.KeyValue.GetAsync(raw).ResponseAsync);

        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.StartsWith(
            $"The request has {raw.CalculateSize()} {Limit}", error.Status.Detail, StringComparison.Ordinal);
        raw.Key = ByteString.CopyFrom(Key);
        Assert.False((await Channel.KeyValue.GetAsync(raw)).Found);
    }

    private static KeyValueTransaction TransactionOf(int puts, byte[] value) =>
        new KeyValueTransaction().Then([.. Enumerable.Repeat(TxnOperation.Put(Key, value), puts)]);

    private static async Task RefusedAsync(string text, Func<Task> call)
    {
        ArgumentException error = await Assert.ThrowsAnyAsync<ArgumentException>(call);
        Assert.Contains(text, error.Message, StringComparison.Ordinal);
    }
}
