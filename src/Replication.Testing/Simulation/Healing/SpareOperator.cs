using Replication.Groups.Proposals;
using Replication.Raft;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Testing.Simulation.Healing;

/// <summary>Turns the spares, which are founders like all nodes, into learners of a group.</summary>
internal static class SpareOperator
{
    private const long IntervalNanoseconds = 100_000_000;

    /// <summary>Asks the group's leader until the change is committed.</summary>
    public static void Demote(SimulatedCluster cluster, SimulatedGroup group)
    {
        if (group.Leader is { } leader && leader.RaftOf(group) is { Membership.IsJoint: false } status
            && status.CommitIndex >= status.MembershipIndex)
        {
            RaftMember[] wanted = [.. cluster.Founders.Members.Select(member =>
                cluster.Config.IsSpare(member.Id.Value) ? member with { Role = MemberRole.Learner } : member)];
            if (!status.Membership.Members.SequenceEqual(cluster.Founders.Members)
                || cluster.Founders.Members.SequenceEqual(wanted))
            {
                return;
            }

            leader.Process!.Home.Post(new Request
            {
                Group = leader.Process.Replicas[group.Index].Group,
                Payload = MembershipRequest.ToPayload(wanted, status.Membership),
            });
        }

        SimulatedCallback.After(cluster, IntervalNanoseconds, () => Demote(cluster, group));
    }

    // The members show what became of it.
    private sealed class Request : Proposal
    {
        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion)
        {
        }

        public override void Expire(LogId id)
        {
        }
    }
}
