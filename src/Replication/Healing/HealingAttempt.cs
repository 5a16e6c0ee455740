using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Healing;

/// <summary>An action that is under way. The group's status tells how it ends.</summary>
internal sealed class HealingAttempt
{
    private readonly MembershipProposal? _proposal;
    private readonly TimeSpan _deadline;

    /// <summary>Starts the action.</summary>
    public HealingAttempt(IHealingNode node, LedGroup group, Decision decision, TimeSpan deadline)
    {
        (Group, Decision, _deadline) = (group, decision, deadline);
        if (decision.Members is not { } members)
        {
            node.TransferLeadership(group.Id, decision.Target);
            return;
        }

        // The leader refuses this if its term or the members have changed since the decision.
        group.Proposed = members;
        _proposal = new MembershipProposal(group.Status.Raft.CurrentTerm)
        {
            Payload = MembershipRequest.ToPayload(members, group.Status.Raft.Membership),
        };
        node.Propose(group.Id, _proposal);
    }

    public LedGroup Group { get; }

    public Decision Decision { get; }

    /// <summary>Tells whether the action has ended.</summary>
    /// <param name="status">The group's status; null if it was removed.</param>
    /// <param name="now">The healer's clock.</param>
    /// <param name="failure">Why it failed, or why its result is unknown; null if it succeeded.</param>
    public bool HasEnded(GroupStatus? status, TimeSpan now, out string? failure)
    {
        failure = null;
        if (status is not null && HasSucceeded(status.Raft))
        {
            return true;
        }

        failure = status is null ? "the group was removed"
            : _proposal is { Refusal: not RejectReason.None } ? $"the group refused it with {_proposal.Refusal}"
            : !status.Raft.Leader.IsNone && status.Raft.Leader != Group.Status.Raft.Leader
                ? $"node {status.Raft.Leader} became the leader"
            : now >= _deadline ? "it timed out"
            : null;
        return failure is not null;
    }

    private bool HasSucceeded(in RaftStatus status) => Decision.Members is not { } members
        ? status.Leader == Decision.Target
        : !status.Membership.IsJoint && status.CommitIndex >= status.MembershipIndex
            && status.Membership.Members.SequenceEqual(members);

    private sealed class MembershipProposal(Term term) : Proposal
    {
        private int _refusal;

        /// <summary>Gets why the group refused it; the group's executor writes this.</summary>
        public RejectReason Refusal => (RejectReason)Volatile.Read(ref _refusal);

        public override Term RequiredTerm => term;

        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion) => Volatile.Write(
            ref _refusal, (int)(completion.Outcome == WriteOutcome.Rejected ? completion.Reason : RejectReason.None));

        public override void Expire(LogId id)
        {
        }
    }
}
