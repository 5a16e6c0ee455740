using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class HealingPlacementTests() : GuardedNodeTest("eu", "us")
{
    [Theory]
    [InlineData("prefixes: [eu/], placement: [eu]")]
    [InlineData("egress: [eu]")]
    public async Task Self_healing_judges_peers_by_their_certificates_and_the_current_policy(string rule)
    {
        IPlacementPolicy placement = Transport;
        await Task.WhenAll(Transport.WhenConnectedTo(new NodeId(2)), Transport.WhenConnectedTo(new NodeId(3)))
            .WaitAsync(Wait.Patience);
        Assert.True(placement.AllowsPlacement("kv", new NodeId(3)));

        Assert.True(await ReloadAsync(Policy + $"residency: [{{stores: [kv], {rule}}}]"));

        Assert.True(placement.AllowsPlacement("kv", new NodeId(2)));
        Assert.False(placement.AllowsPlacement("kv", new NodeId(3)));
        Assert.False(placement.AllowsPlacement("kv", new NodeId(9)));
        Assert.True(placement.AllowsPlacement("log", new NodeId(3)));
    }
}
