using Replication.Cluster.Nodes;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Carries out one move during one term in which this node leads the group.</summary>
/// <remarks>Each step follows from the state and the group's members, so the next leader continues where this one
/// stops. docs/contribute/placement.md explains why this is safe.</remarks>
internal sealed class MoveDriver(PlacementContext context, GroupId id, long generation, Term term)
{
    private readonly MembershipDriver _members = new(context, id, term);
    private FinishMove? _finish;
    private bool _hasTransferred;
    private bool _areMembersPlaced;
    private MovePhase _phase;

    public long Generation => generation;

    public Term Term => term;

    public SwapCheck Check { get; } = new(context, id);

    /// <summary>Gets a group's voters with the address, region and priority that the catalog has for them.</summary>
    public static RaftMember[] Refreshed(GroupStatus status, Membership catalog)
    {
        RaftMember[] voters = VotersOf(status);
        RaftMember[] fresh = [.. voters.Select(old => (catalog.Find(old.Id) ?? old) with { Role = old.Role })];
        return status.CommitRule.Obstacle(fresh) is null
            ? fresh
            : [.. fresh.Zip(voters, (member, old) => member with { Region = old.Region })];
    }

    public MoveNote Step(PlacedGroup group, GroupStatus status, Membership catalog)
    {
        string? obstacle = Advance(group, group.Move!, status, catalog);
        return new MoveNote(group.Id, generation, _phase, obstacle ?? _members.Obstacle);
    }

    private static RaftMember[] VotersOf(GroupStatus status) =>
        [.. status.Raft.Membership.Members.Where(member => member.Role == MemberRole.Voter)];

    // Returns what the move waits for, if that needs attention.
    private string? Advance(PlacedGroup group, ReplicaMove move, GroupStatus status, Membership catalog)
    {
        // The report may be applied at any later time, so the members must stay as it says.
        if (_finish is not null)
        {
            context.Submit(_finish);
            return null;
        }

        if (!status.IsPlaced)
        {
            return $"Node {context.Self} has not recorded that the group is placed.";
        }

        if (move.Term != term)
        {
            context.Submit(new ClaimMove(group.Id, generation, term));
            return null;
        }

        if (!_members.Poll(status))
        {
            return null;
        }

        if (group.IsBeingPlaced && !_areMembersPlaced)
        {
            return AwaitPlacedMembers(status);
        }

        Membership members = status.Raft.Membership;
        if (!move.IsActive || (move.To.IsNone ? !group.Nodes.All(members.IsVoter) : members.IsVoter(move.To)))
        {
            Finish(group, status, move.IsRepair ? Refreshed(status, catalog) : VotersOf(status));
            return null;
        }

        if (move.To.IsNone)
        {
            return Swap(group, move.From, [], status);
        }

        // Until then the target may still free its replica because of an earlier removal.
        if (!move.HasJoined)
        {
            return $"Node {move.To} has not created its replica yet.";
        }

        if (catalog.Find(move.To) is not { HoldsData: true } target
            || !context.Node.AllowsPlacement(group.Store, move.To))
        {
            return $"The group's leader does not know node {move.To}, or its residency rules exclude that node.";
        }

        if (members.Find(move.To) is null)
        {
            _members.Propose(status, [.. VotersOf(status), target with { Role = MemberRole.Learner }]);
            return null;
        }

        return Swap(group, move.From, [target with { Role = MemberRole.Voter }], status);
    }

    // A node must route its calls before it loses its replica. The pause lets those end that it began before.
    private string? AwaitPlacedMembers(GroupStatus status)
    {
        IEnumerable<NodeId> peers =
            status.Raft.Membership.Ids().Where(node => node != context.Self && MembershipDriver.IsActive(status, node));
        if (Check.Passes(generation, status, [.. peers]))
        {
            _areMembersPlaced = true;
            _members.Pause(context.Settings.Interval);
        }

        return Check.Laggard.IsNone ? null : $"The replica on node {Check.Laggard} is behind or does not respond.";
    }

    private string? Swap(PlacedGroup group, NodeId source, RaftMember[] added, GroupStatus status)
    {
        // A working replica is given up only while all others work. Replacing a failed one always helps.
        RaftMember[] staying = [.. VotersOf(status).Where(voter => voter.Id != source)];
        bool needsAll = MembershipDriver.IsActive(status, source);
        _phase = added.Length > 0 ? MovePhase.Copying : MovePhase.Switching;
        if (!Check.Allows(status, [.. staying, .. added], out string? obstacle, generation, needsAll))
        {
            return obstacle;
        }

        // If the transfer fails or no other voter exists, the leader removes itself and Raft hands over afterwards.
        _phase = MovePhase.Switching;
        if (source == context.Self && staying.Length > 0 && !_hasTransferred)
        {
            _hasTransferred = true;
            _members.Pause(2 * context.Settings.Interval);
            context.Node.TransferLeadership(group.Id, staying.MaxBy(voter =>
                (voter.Priority, !context.View.State.Draining.Contains(voter.Id),
                    status.Peers.First(peer => peer.Peer == voter.Id).MatchIndex.Value)).Id);
        }
        else
        {
            _members.Propose(status, [.. staying, .. added]);
        }

        return null;
    }

    private void Finish(PlacedGroup group, GroupStatus status, RaftMember[] members)
    {
        _phase = MovePhase.Switching;
        if (!members.SequenceEqual(status.Raft.Membership.Members))
        {
            _members.Propose(status, members);
            return;
        }

        _finish = new FinishMove(group.Id, generation, [.. members.Select(member => member.Id)], status.AppliedId);
        context.Submit(_finish);
    }
}
