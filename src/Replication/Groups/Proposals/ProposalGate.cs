using Replication.Groups.Resources;

namespace Replication.Groups.Proposals;

/// <summary>Decides whether a proposal is refused, must wait, or may go ahead.</summary>
internal sealed class ProposalGate(
    GroupContext group, WriteAdmission admission, Acknowledgements acknowledgements, ProposalBackpressure backpressure)
{
    // About 20,000 renewals.
    private const int MaxUrgentBytesInFlight = 256 << 10;

    private long InFlightBytesMax => group.Raft.IsLeader
        ? Math.Min(group.Settings.PendingBytesMax, admission.PendingBytesMax)
        : group.Settings.PendingBytesMax;

    /// <summary>Reads the current resource limits. A leader calls it before it checks proposals.</summary>
    public void Refresh() => admission.Update(group.Raft.Status.Membership, group.Raft.Peers);

    /// <summary>Gets why a proposal cannot succeed on this node; none if it can.</summary>
    public RejectReason Refusal(Proposal proposal)
    {
        if (group.Turn.IsStopping)
        {
            return RejectReason.Stopping;
        }

        if (!group.Raft.IsLeader)
        {
            return group.Settings.ForwardWrites && proposal.RequiredTerm == Term.Zero && !backpressure.IsDamaged()
                ? RejectReason.None : RejectReason.NotLeader;
        }

        if (IsForAnotherTerm(proposal))
        {
            return RejectReason.NotLeader;
        }

        if (admission.Check(proposal.LentPayload) is var limit and not RejectReason.None)
        {
            return limit;
        }

        if (!acknowledgements.CanMeet(proposal.Acknowledgement))
        {
            return RejectReason.CopyRuleUnmet;
        }

        return backpressure.IsLogFull() ? RejectReason.LogFull : RejectReason.None;
    }

    /// <summary>Tells whether a proposal may go ahead beside the payload bytes of its kind in flight.</summary>
    public bool HasRoomFor(Proposal proposal, long inFlightBytes) =>
        (proposal.IsUrgent || !(group.Raft.IsLeader && backpressure.IsBehind())) && Fits(proposal, inFlightBytes);

    /// <summary>Tells whether the group's duties keep a proposal waiting.</summary>
    public bool Holds(Proposal proposal) => group.Raft.IsLeader && backpressure.HoldsWrites() && !proposal.GoesFirst;

    /// <summary>Tells whether a proposal may join a batch whose first proposal passed all checks.</summary>
    public bool MayJoinBatch(Proposal proposal, long inFlightBytes) =>
        Fits(proposal, inFlightBytes) && admission.Check(proposal.LentPayload) == RejectReason.None
        && acknowledgements.CanMeet(proposal.Acknowledgement) && !IsForAnotherTerm(proposal);

    // A single proposal always fits, whatever its size.
    private bool Fits(Proposal proposal, long inFlightBytes) => inFlightBytes == 0
        || inFlightBytes + proposal.LentPayload.Length
            <= (proposal.IsUrgent ? MaxUrgentBytesInFlight : InFlightBytesMax);

    private bool IsForAnotherTerm(Proposal proposal) =>
        proposal.RequiredTerm != Term.Zero && proposal.RequiredTerm != group.Raft.Status.CurrentTerm;
}

/// <summary>How the later stages of a write slow a leader down.</summary>
/// <param name="IsDamaged">Tells whether this replica is out of service, and so forwards nothing.</param>
/// <param name="IsLogFull">Tells whether the log is over its size limit.</param>
/// <param name="IsBehind">Tells whether the disk or the state machine is too far behind for more entries.</param>
/// <param name="HoldsWrites">Tells whether the group's duties keep clients' writes waiting.</param>
internal sealed record ProposalBackpressure(
    Func<bool> IsDamaged, Func<bool> IsLogFull, Func<bool> IsBehind, Func<bool> HoldsWrites);
