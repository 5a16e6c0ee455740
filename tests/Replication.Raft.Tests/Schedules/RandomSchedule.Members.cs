using Replication.Raft.Primitives;
using Replication.Raft.Quorums;
using Replication.Raft.Tests.Clusters;

namespace Replication.Raft.Tests.Schedules;

/// <summary>Members that come and go, and snapshots for those that lack what is compacted.</summary>
internal sealed partial class RandomSchedule
{
    private readonly List<(NodeId From, NodeId To, SnapshotInstalled Snapshot)> _snapshots = [];

    private void ChangeMembership()
    {
        if (_nodes.Find(IsLeader) is not { } leader)
        {
            return;
        }

        ClusterNode changed = PickNode();
        List<RaftMember> members = [.. leader.Status.Membership.Members.Where(member => member.Id != changed.Id)];
        int role = Pick([0, 1, 1, 2, 2, 2]);
        if (role > 0)
        {
            members.Add(NewMember(changed.Id, (MemberRole)(3 - role)));
        }

        // Sometimes several at once, as in a replacement.
        if (Chance(40) && members.Count > 1)
        {
            members.RemoveAt((int)_random.NextBelow(members.Count));
        }

        int votes = members.Count(member => member.Votes);
        int witnesses = members.Count(member => !member.HoldsData);
        if (votes > witnesses && witnesses < Majority.Of(votes))
        {
            leader.Step(new ChangeMembership(new Membership(members)));
        }
    }

    // Every third node is a witness for life, if there are any; every second one is in the other region.
    private RaftMember NewMember(NodeId node, MemberRole role) => new(
        node, Pick([1, 1, 1, 2, 0]), _hasWitnesses && node.Value % 3 == 0 ? MemberRole.Witness : role,
        Region: node.Value % 2 == 0 ? "even" : "odd");

    private CopyRule PickRule(RaftMember[] founders)
    {
        CopyRule rule = Pick<CopyRule>(
            [CopyRule.Majority, CopyRule.Majority, new(2), new(regionsMin: 2), new(regions: ["odd"])]);
        return rule.Obstacle(founders) is null ? rule : CopyRule.Majority;
    }

    private void NoteSnapshots(ClusterNode node, RaftInput input, RaftOutput output)
    {
        Counts.UnmetRules += output.Proposal == ProposalResult.CommitRuleUnmet ? 1 : 0;
        Counts.WitnessResets += output.SnapshotId != LogId.Zero && input is MessageReceived ? 1 : 0;
        if (output.Proposal is ProposalResult.MembershipChangeInProgress or ProposalResult.MemberNotCaughtUp)
        {
            Counts.RefusedChanges++;
        }

        Counts.MembershipChanges += output.Membership is null ? 0 : 1;
        foreach (NodeId follower in output.SnapshotsWanted)
        {
            _snapshots.Add((node.Id, follower, node.TakeSnapshot()));
        }
    }

    private void MoveSnapshot()
    {
        if (_snapshots.Count == 0)
        {
            return;
        }

        int at = (int)_random.NextBelow(_snapshots.Count);
        (NodeId from, NodeId to, SnapshotInstalled snapshot) = _snapshots[at];
        _snapshots.RemoveAt(at);
        ClusterNode receiver = _nodes[to.Value - 1];
        if (receiver.IsUp && !Chance(20) && snapshot.Id.Index > receiver.Status.CommitIndex
            && snapshot.Id.Term <= receiver.Status.CurrentTerm)
        {
            Counts.Snapshots++;
            receiver.Step(snapshot);
        }

        if (_nodes[from.Value - 1] is { IsUp: true } sender)
        {
            sender.Step(new SnapshotEnded(to));
        }
    }
}
