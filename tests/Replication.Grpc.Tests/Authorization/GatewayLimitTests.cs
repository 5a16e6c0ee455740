using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Authorization;

public sealed class GatewayLimitTests
{
    [Fact]
    public async Task A_large_value_is_served_or_refused_by_name_without_a_retry()
    {
        Reader reader = new() { Value = new byte[5 << 20] };
        await using GatewayServer gateway = new(new() { StopGrace = default }, "kv");
        await gateway.StartAsync(reader);
        using ReplicationClient client = Connect(gateway, Wait.Patience);
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        Assert.Equal(5 << 20, (await store.GetAsync("row")).Value.Length);
        Assert.Equal(5 << 20, (await store.ReadRangeAsync(new(KeyRange.All))).Items[0].Value.Length);

        reader.Value = new byte[ResponseLimits.MaxValueBytes + 1];
        Exception get = await Assert.ThrowsAsync<ArgumentException>(() => store.GetStringAsync("row"));
        await Assert.ThrowsAsync<ArgumentException>(() => store.ReadRangeAsync(new(KeyRange.All)).AsTask());
        Assert.Contains("key 'row' has 33554433 bytes", get.Message);
        Assert.Equal(4, reader.Reads.Count);
    }

    [Fact]
    public async Task A_count_gets_the_call_timeout()
    {
        Reader reader = new();
        await using GatewayServer gateway = new(new() { StopGrace = default }, "kv");
        await gateway.StartAsync(reader);
        using ReplicationClient client = Connect(gateway, TimeSpan.FromSeconds(2));

        await client.KeyValueStore("kv").CountAsync();

        Assert.True(reader.Reads[0].Timeout > TimeSpan.FromSeconds(3));
    }

    private static ReplicationClient Connect(GatewayServer gateway, TimeSpan attemptTimeout) =>
        new(new ReplicationClientOptions
        {
            Endpoints = { gateway.Address! },
            CallTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
            AttemptTimeout = attemptTimeout,
        });

    private sealed class Reader : IGatewayReader
    {
        public byte[] Value { get; set; } = [];

        public List<GatewayRead> Reads { get; } = [];

        public ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
            RespondAsync(read, new KeyValueReadResult { Found = true, Value = Value });

        public ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
            RangeQuery query, GatewayRead read, CancellationToken cancellationToken) =>
            RespondAsync(read, new KeyValuePage { Items = [new() { Key = "row"u8.ToArray(), Value = Value }] });

        public ValueTask<string> ExplainAsync(
            ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) => new("");

        private ValueTask<GatewayResult<T>> RespondAsync<T>(GatewayRead read, T result)
        {
            Reads.Add(read);
            return new(new GatewayResult<T>(result, []));
        }
    }
}
