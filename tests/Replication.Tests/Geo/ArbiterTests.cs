using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.Shell;
using Replication.Tests.Kv.Revisions;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class ArbiterTests
{
    [Fact]
    public async Task A_node_without_a_leader_refuses_a_claim_before_the_write_timeout()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3, node => node.WriteTimeout = 4 * Patience);
        ReplicaHost cutOff = await cluster.FollowerAsync();
        await UntilAsync(() => cutOff.Kv().Replica.Head is { IsRecorded: true });
        cluster.Network.Isolate(cutOff.NodeId);
        await UntilAsync(() => cutOff.Status(Store).Raft.Leader.IsNone);
        ArbiterClaim claim = new(ArbiterStep.Renew, Guid.NewGuid(), 1, TimeSpan.FromSeconds(10));

        await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => StoreArbiter.DecideAsync(cutOff.Kv(), 1, claim, default).AsTask().WaitAsync(Patience));
    }
}
