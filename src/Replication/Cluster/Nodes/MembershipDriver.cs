using Replication.Cluster.Placement;
using Replication.Groups.Proposals;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>Changes one group's members, one proposal at a time. Every change goes through it: those that the
/// record asks for, and a caller's. Stepped, with one owner.</summary>
/// <param name="term">The term in which this node leads. With zero, proposals go to whichever node leads.</param>
/// <param name="send">Passes a proposal to the group.</param>
internal sealed class MembershipDriver(Term term, Action<MembersProposal> send)
{
    private readonly PlacementContext? _controller;
    private MembersProposal? _proposal;
    private TimeSpan _resumeAt;

    /// <summary>Creates a driver that waits by the controller's clock after a refusal.</summary>
    public MembershipDriver(PlacementContext context, GroupId group, Term term)
        : this(term, proposal => context.Node.Propose(group, proposal)) => _controller = context;

    public Term Term => term;

    /// <summary>Gets the members of the last proposal; null before the first.</summary>
    public IReadOnlyList<RaftMember>? Proposed { get; private set; }

    /// <summary>Gets why the group refused the last proposal that has ended.</summary>
    public RejectReason Refusal { get; private set; }

    /// <summary>Gets whether the last proposal that has ended was committed.</summary>
    public bool HasCommitted { get; private set; }

    /// <summary>Gets the refusal as a sentence; null if waiting is enough.</summary>
    public string? Obstacle => Refusal is RejectReason.None or RejectReason.MemberNotCaughtUp
        ? null
        : $"The group refused to change its members: {Refusal}.";

    private TimeSpan Clock => _controller?.Clock ?? TimeSpan.Zero;

    /// <summary>Throws the argument errors that proposing the members would.</summary>
    public static void Validate(IReadOnlyList<RaftMember> members, Membership present) =>
        MembershipRequest.ToPayload(members, present);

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
            Pause(Refusal == RejectReason.None || _controller is null ? default : _controller.Settings.Interval / 8);
            _proposal = null;
        }

        return _proposal is null && (term == Term.Zero ? IsCommitted(status) : IsSettled(status)) && Clock >= _resumeAt;
    }

    public void Pause(TimeSpan time) => _resumeAt = Clock + time;

    /// <summary>Proposes the next step to the wanted members, if one is due. Each step begins with the members as they
    /// are, so one whose result was lost is not made twice.</summary>
    /// <param name="status">The group.</param>
    /// <param name="choose">Derives the wanted members from the present ones. It must leave its own result unchanged.
    /// </param>
    /// <returns>Whether the group has the wanted members.</returns>
    public bool Advance(GroupStatus status, Func<Membership, IReadOnlyList<RaftMember>> choose)
    {
        if (!Poll(status))
        {
            return false;
        }

        IReadOnlyList<RaftMember> present = status.Raft.Membership.Members;
        IReadOnlyList<RaftMember> wanted = choose(status.Raft.Membership);
        if (wanted.SequenceEqual(present))
        {
            return true;
        }

        Propose(status, MemberLists.NextStep(present, wanted));
        return false;
    }

    /// <summary>Proposes members. The leader refuses them if those of the status have changed meanwhile.</summary>
    public void Propose(GroupStatus status, IReadOnlyList<RaftMember> members)
    {
        _proposal = new(term) { Payload = MembershipRequest.ToPayload(members, status.Raft.Membership) };
        Proposed = members;
        send(_proposal);
    }
}
