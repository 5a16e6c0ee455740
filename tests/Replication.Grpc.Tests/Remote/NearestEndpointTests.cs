using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

[Trait("Size", "Large")]
public sealed class NearestEndpointTests
{
    [Theory]
    [InlineData(0, false, 9, 1, 1)]
    [InlineData(1, false, 80, 2, 1)]
    [InlineData(1, true, 160, 90, 80)]
    public void Only_a_clearly_nearer_node_overrides_the_order(int expected, bool searches, params int[] milliseconds)
    {
        // Nothing dials these addresses.
        ReplicationClientOptions options =
            new() { Endpoints = { new("http://127.0.0.1:1"), new("http://127.0.0.1:2"), new("http://127.0.0.1:3") } };
        using EndpointSet set = new(options, TimeProvider.System, NullLogger.Instance, HostResolver.Default);
        NearestEndpoint nearest = new(set, TimeProvider.System);
        foreach ((Endpoint endpoint, int distance) in set.All.Zip(milliseconds))
        {
            Array.ForEach([900, distance, 500], ms => endpoint.Health.RoundTrips.Add(TimeSpan.FromMilliseconds(ms)));
        }

        nearest.Update();
        Assert.False(nearest.IsSearching);
        nearest.Use();

        Assert.Equal((set.All[expected], searches), (nearest.Current, nearest.IsSearching));
    }

    [Fact]
    public async Task Reads_find_the_nearest_member_and_move_on_while_it_cannot_meet_their_level()
    {
        await using FreezableNode far = await FreezableNode.StartAsync(1);
        await using FreezableNode near = await FreezableNode.StartAsync(2);
        await using TcpRelay wan = new(far.Address.Port) { Delay = TimeSpan.FromMilliseconds(80) };
        far.SetMembers(near);
        using ReplicationClient client =
            new(new() { Endpoints = { wan.Address }, CallTimeout = Wait.Patience });
        RemoteKeyValueStore store = client.KeyValueStore(MemoryHost.Group);

        await Wait.UntilAsync(async () => await ReadAsync() == 2);
        near.Host.OnRead = () => new KeyValueStoreException(StoreError.TooStale, "The node is behind.");
        Assert.Equal(1, await ReadAsync());
        near.Host.OnRead = () => null;
        await Wait.UntilAsync(async () => await ReadAsync() == 2);

        async Task<int> ReadAsync() =>
            (await store.GetAsync(new byte[1], ReadConsistency.BoundedStaleness(TimeSpan.FromSeconds(1)))).Node.Value;
    }
}
