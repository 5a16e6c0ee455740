using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks that a write with durability All is on the disk of every node that was a data voter for as long as
/// the write took.</summary>
internal sealed class AllVotersOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    // When a leader last did not have the node as a data voter.
    private readonly long[] _exemptAt = new long[cluster.Config.Nodes + 1];

    public void LeaderTurnEnded(Membership membership)
    {
        for (int node = 1; node < _exemptAt.Length; node++)
        {
            if (!membership.MayLead(new NodeId(node)))
            {
                _exemptAt[node] = cluster.Now;
            }
        }
    }

    public void Acknowledged(LogId id, long proposedAt)
    {
        cluster.Probes.Reached(Probe.AcknowledgedByAll);
        for (int node = 1; node < _exemptAt.Length; node++)
        {
            if (_exemptAt[node] < proposedAt && !oracle.LogOf(node).HasStored(id))
            {
                oracle.Violate("acknowledged-all", $"entry {id} is acknowledged, but is not durable on node {node}");
            }
        }
    }
}
