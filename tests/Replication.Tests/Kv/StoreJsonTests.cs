using System.Text.Json;

namespace Replication.Tests.Kv;

public sealed class StoreJsonTests
{
    [Fact]
    public void Tokens_and_durability_levels_survive_serialization()
    {
        var sent = Tuple.Create(SessionToken.At(new(1, 2, 3, new(4))), WriteDurability.GeoAcked("dr"));

        Assert.Equal(sent, JsonSerializer.Deserialize(JsonSerializer.Serialize(sent), sent.GetType()));
        Assert.Throws<JsonException>(() => JsonSerializer.Deserialize<SessionToken>("\"x\""));
        Assert.Throws<JsonException>(() => JsonSerializer.Deserialize<WriteDurability>("{}"));
    }

    [Fact]
    public async Task A_value_of_another_type_is_reported_with_its_key()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(founders: [TestCluster.Member(1)]);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(TestCluster.Store);
        await store.PutStringAsync("odd", "text");

        var error = await Assert.ThrowsAsync<JsonException>(() => store.EnumerateJsonAsync<int>().LastAsync().AsTask());

        Assert.Contains("key 'odd'", error.Message, StringComparison.Ordinal);
    }
}
