using Replication.Cluster.Placement;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Makes the controller's changes to one group's members during one term, one proposal at a time.</summary>
/// <remarks>With a term of zero, the proposals are forwarded to whichever node leads.</remarks>
internal sealed class MembershipDriver(PlacementContext context, GroupId group, Term term)
{
    private MembersProposal? _proposal;
    private TimeSpan _resumeAt;

    public Term Term => term;

    public SwapCheck Check { get; } = new(context, group);

    /// <summary>Gets why the group refused the last proposal that has ended.</summary>
    public RejectReason Refusal { get; private set; }

    /// <summary>Gets whether the last proposal that has ended was committed.</summary>
    public bool HasCommitted { get; private set; }

    /// <summary>Gets the refusal as a sentence; null if waiting is enough.</summary>
    public string? Obstacle => Refusal is RejectReason.None or RejectReason.MemberNotCaughtUp
        ? null
        : $"The group refused to change its members: {Refusal}.";

    /// <summary>Tells whether this node leads, and no entry of an earlier leader can still change the members.
    /// </summary>
    public static bool IsSettled(GroupStatus status) =>
        status.Raft is { Role: RaftRole.Leader, Membership.IsJoint: false, TransferTarget.IsNone: true }
        && status.AppliedId.Term == status.Raft.CurrentTerm && status.AppliedId.Index >= status.Raft.MembershipIndex;

    /// <summary>Tells whether a replica knows its members to be committed, and no change to be under way.</summary>
    public static bool IsCommitted(GroupStatus status) =>
        !status.Raft.Membership.IsJoint && status.Raft.CommitIndex >= status.Raft.MembershipIndex;

    public static bool IsActive(GroupStatus status, NodeId node) =>
        node == status.Raft.Leader || status.Peers.Any(peer => peer.Peer == node && peer.IsActive);

    /// <summary>Collects the last proposal's result. Returns whether the members in a status are final until this
    /// driver or an operator proposes again.</summary>
    public bool Poll(GroupStatus status)
    {
        if (_proposal is not null && _proposal.HasEnded(status))
        {
            (Refusal, HasCommitted) = (_proposal.Refusal, _proposal.IsCommitted);
            Pause(Refusal == RejectReason.None ? TimeSpan.Zero : context.Settings.Interval / 8);
            _proposal = null;
        }

        return _proposal is null && IsSettled(status) && context.Clock >= _resumeAt;
    }

    public void Pause(TimeSpan time) => _resumeAt = context.Clock + time;

    /// <summary>Probes the future voters. Returns whether they may be proposed in this step.</summary>
    /// <param name="status">The group.</param>
    /// <param name="next">The future members.</param>
    /// <param name="obstacle">What the probe waits for, unless that is only a new voter's copy.</param>
    /// <param name="generation">The generation of a move; zero for an unplaced group.</param>
    /// <param name="needsAll">Whether the voters that have already failed must answer too.</param>
    public bool Probe(
        GroupStatus status, RaftMember[] next, out string? obstacle, long generation = 0, bool needsAll = false)
    {
        IReadOnlyList<RaftMember> present = status.Raft.Membership.Members;
        NodeId[] promoted = [.. MemberLists.Promoted(present, next)];

        // The new voters come first, so that no other replica counts as an obstacle while a copy runs.
        IEnumerable<NodeId> staying = next.VoterIds().Intersect(present.VoterIds())
            .Where(id => id != context.Self && (needsAll || IsActive(status, id)));
        bool passes = next.VoterIds().SequenceEqual(present.VoterIds())
            || Check.Passes(generation, status, [.. promoted, .. staying]);
        NodeId laggard = Check.Laggard;
        obstacle = passes || laggard.IsNone ? null
            : Check.IsLaggardSilent || !IsActive(status, laggard)
                ? $"The replica on node {laggard} does not respond, is damaged or has no disk space."
            : promoted.Contains(laggard) ? null : $"The replica on node {laggard} is behind.";
        return passes;
    }

    /// <summary>Proposes members. The leader refuses them if those of the status have changed meanwhile.</summary>
    public void Propose(GroupStatus status, IReadOnlyList<RaftMember> members)
    {
        _proposal = new(term) { Payload = MembershipRequest.ToPayload(members, status.Raft.Membership) };
        context.Node.Propose(group, _proposal);
    }
}
