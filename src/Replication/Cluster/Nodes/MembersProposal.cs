using Replication.Groups.Proposals;
using Replication.Hosting;

namespace Replication.Cluster.Nodes;

/// <summary>A membership change that only the leader of one term accepts. The group's executor completes it.</summary>
internal sealed class MembersProposal(Term term) : Proposal
{
    private ProposalCompletion _completion;
    private bool _isComplete;

    public override Term RequiredTerm => term;

    /// <summary>Gets why the group refused it; valid once it has ended.</summary>
    public RejectReason Refusal => _completion.Outcome == WriteOutcome.Rejected ? _completion.Reason : default;

    public bool IsCommitted => _completion.Outcome == WriteOutcome.Committed;

    /// <summary>Tells whether it can no longer change the members that a status shows. A timeout proves nothing.
    /// </summary>
    /// <remarks>The log of a follower may never reach a forwarded entry. The leader refuses a repeated step anyway.
    /// </remarks>
    public bool HasEnded(GroupStatus status) =>
        Volatile.Read(ref _isComplete) && (term == Term.Zero || status.Raft.LastLogId.Index >= _completion.Id.Index);

    public override bool TryTake() => true;

    public override void Complete(in ProposalCompletion completion)
    {
        _completion = completion;
        Volatile.Write(ref _isComplete, true);
    }

    public override void Expire(LogId id)
    {
    }
}
