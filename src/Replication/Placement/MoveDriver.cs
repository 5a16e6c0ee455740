using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Placement;

/// <summary>Carries out one move during one term in which this node leads the group.</summary>
/// <remarks>Each step follows from the state and the group's members, so the next leader continues where this one
/// stops. docs/contribute/placement.md explains why this is safe.</remarks>
internal sealed class MoveDriver(PlacementContext context, long generation, Term term)
{
    private MembersProposal? _proposal;
    private FinishMove? _finish;
    private string? _refusal;
    private TimeSpan _resumeAt;
    private bool _hasTransferred;
    private bool _areMembersPlaced;
    private MovePhase _phase;

    public long Generation => generation;

    public Term Term => term;

    public SwapCheck Check { get; } = new(context);

    /// <summary>Tells whether this node leads, and no entry of an earlier leader can still change the members.
    /// </summary>
    public static bool IsSettled(GroupStatus status) =>
        status.Raft is { Role: RaftRole.Leader, Membership.IsJoint: false, TransferTarget.IsNone: true }
        && status.AppliedId.Term == status.Raft.CurrentTerm && status.AppliedId.Index >= status.Raft.MembershipIndex;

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
        return new MoveNote(group.Id, generation, _phase, obstacle ?? _refusal);
    }

    private static RaftMember[] VotersOf(GroupStatus status) =>
        [.. status.Raft.Membership.Members.Where(member => member.Role == MemberRole.Voter)];

    private static bool IsActive(GroupStatus status, NodeId node) =>
        node == status.Raft.Leader || status.Peers.Any(peer => peer.Peer == node && peer.IsActive);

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

        if (!HasProposalEnded(status) || !IsSettled(status) || context.Clock < _resumeAt)
        {
            return null;
        }

        if (group.IsBeingPlaced && !_areMembersPlaced)
        {
            return AwaitPlacedMembers(group, status);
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
            Propose(group, status, [.. VotersOf(status), target with { Role = MemberRole.Learner }]);
            return null;
        }

        return Swap(group, move.From, [target with { Role = MemberRole.Voter }], status);
    }

    // A node must route its calls before it loses its replica. The pause lets those end that it began before.
    private string? AwaitPlacedMembers(PlacedGroup group, GroupStatus status)
    {
        IEnumerable<NodeId> members = status.Raft.Membership.Members.Select(member => member.Id);
        if (Check.Passes(group, status, [.. members.Where(id => id != context.Self && IsActive(status, id))]))
        {
            (_areMembersPlaced, _resumeAt) = (true, context.Clock + context.Settings.Interval);
        }

        return Check.Laggard.IsNone ? null : $"The replica on node {Check.Laggard} is behind or does not respond.";
    }

    private string? Swap(PlacedGroup group, NodeId source, RaftMember[] added, GroupStatus status)
    {
        // A working replica is given up only while all others work. Replacing a failed one always helps.
        RaftMember[] staying = [.. VotersOf(status).Where(voter => voter.Id != source)];
        NodeId[] needed =
        [
            // The target comes first, so that no other replica counts as an obstacle while the copy runs.
            .. added.Select(target => target.Id),
            .. staying.Select(voter => voter.Id)
                .Where(id => id != context.Self && (IsActive(status, source) || IsActive(status, id))),
        ];
        _phase = added.Length > 0 ? MovePhase.Copying : MovePhase.Switching;
        if (!Check.Passes(group, status, needed))
        {
            NodeId laggard = Check.Laggard;
            return laggard.IsNone ? null
                : Check.IsLaggardSilent || !IsActive(status, laggard)
                    ? $"The replica on node {laggard} does not respond, is damaged or has no disk space."
                : laggard == group.Move!.To ? null : $"The replica on node {laggard} is behind.";
        }

        // If the transfer fails or no other voter exists, the leader removes itself and Raft hands over afterwards.
        _phase = MovePhase.Switching;
        if (source == context.Self && staying.Length > 0 && !_hasTransferred)
        {
            (_hasTransferred, _resumeAt) = (true, context.Clock + (2 * context.Settings.Interval));
            context.Node.TransferLeadership(group.Id, staying.MaxBy(voter =>
                (voter.Priority, status.Peers.First(peer => peer.Peer == voter.Id).MatchIndex.Value)).Id);
        }
        else
        {
            Propose(group, status, [.. staying, .. added]);
        }

        return null;
    }

    private void Finish(PlacedGroup group, GroupStatus status, RaftMember[] members)
    {
        _phase = MovePhase.Switching;
        if (!members.SequenceEqual(status.Raft.Membership.Members))
        {
            Propose(group, status, members);
            return;
        }

        _finish = new FinishMove(group.Id, generation, [.. members.Select(member => member.Id)], status.AppliedId);
        context.Submit(_finish);
    }

    private void Propose(PlacedGroup group, GroupStatus status, RaftMember[] members)
    {
        _proposal = new(term) { Payload = MembershipRequest.ToPayload(members, status.Raft.Membership) };
        context.Node.Propose(group.Id, _proposal);
    }

    private bool HasProposalEnded(GroupStatus status)
    {
        if (_proposal is not null && _proposal.HasEnded(status))
        {
            RejectReason reason = _proposal.Refusal;
            _refusal = reason is RejectReason.None or RejectReason.MemberNotCaughtUp
                ? null
                : $"The group refused to change its members: {reason}.";
            _resumeAt = reason == RejectReason.None ? context.Clock : context.Clock + (context.Settings.Interval / 8);
            _proposal = null;
        }

        return _proposal is null;
    }
}
