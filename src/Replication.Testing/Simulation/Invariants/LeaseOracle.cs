using Replication.Groups;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks that nobody is elected as long as the lease of an earlier leader lasts, and asks every node that has
/// one, after each turn of any of them, as a client would that reads just then: the answer must hold everything that
/// is committed.</summary>
/// <remarks>A lease that lasts too long does so for a moment, in which clients that read now and then seldom look. To
/// ask here changes nothing.</remarks>
internal sealed class LeaseOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    /// <summary>A node was elected.</summary>
    public void Elected(int elected, Term term)
    {
        foreach (SimulatedNode node in cluster.Nodes)
        {
            if (node.Leads(oracle.Group) && node.RaftOf(oracle.Group) is var status && status.CurrentTerm < term
                && node.Clock.Now(cluster.Now) < status.LeaseUntil)
            {
                oracle.Violate("lease-exclusive", $"node {elected} leads term {term}, but the lease of node "
                    + $"{node.Number} for term {status.CurrentTerm} lasts until {status.LeaseUntil}");
            }
        }
    }

    /// <summary>A turn of a node ended.</summary>
    public void TurnEnded()
    {
        if (cluster.Config.LeaseMilliseconds == 0)
        {
            return;
        }

        foreach (SimulatedNode node in cluster.Nodes)
        {
            if (node.Process?.Replicas.Find(oracle.Group.Index)?.Group is { } replica)
            {
                Read(node, replica);
            }
        }
    }

    private void Read(SimulatedNode node, ReplicaGroup replica)
    {
        LogId seen = replica.Lease.Begin();
        if (seen != LogId.Zero && replica.Lease.Covers(seen.Term, node.Clock.Now(cluster.Now)))
        {
            oracle.Reads.ServedByLease(node.Number, seen, oracle.Committed);
        }
    }
}
