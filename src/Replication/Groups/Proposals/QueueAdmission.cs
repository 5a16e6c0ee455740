using Replication.Groups.Resources;

namespace Replication.Groups.Proposals;

/// <summary>Classifies new proposals, and bounds the memory that they take in one group and on the node.</summary>
/// <remarks>Above the node's budget, groups with more than an equal share are refused. Above one and a half times the
/// budget all groups are, and above twice the budget urgent proposals are too.</remarks>
internal sealed class QueueAdmission(
    GroupContext group, IGroupDuties? duties, MemberResources resources, ProposalForwarder forwarder,
    PendingProposals pending)
{
    // An expiry of many leases is larger, and is paced like any write.
    private const int MaxUrgentBytes = 256;
    private const int OverheadBytes = 256;

    // Each group may hold this much whatever the others do. Counting in such units also spares small writes the update
    // of a shared counter.
    private const int UnitBytes = 4096;

    private bool HasLeader => !group.Raft.Status.Leader.IsNone;

    /// <summary>Counts the group's proposals in the node's total.</summary>
    public void Account(WaitingProposals waiting) =>
        resources.AccountProposals(HeldBytes(waiting), pending.Bytes, HasLeader);

    /// <summary>Tells whether the group has no leader, and such groups have used up their half of the budget.</summary>
    public bool CannotAwaitLeader(Proposal proposal, WaitingProposals waiting) => !HasLeader
        && group.Turn.Memory.Leaderless.Bytes > group.Turn.Memory.Waiting.MaxBytes / 2 && !FitsUnit(proposal, waiting);

    /// <summary>Adds a proposal to the waiting ones if there is room.</summary>
    public bool TryAdd(Proposal proposal, WaitingProposals waiting)
    {
        proposal.IsUrgent = proposal.LentPayload.Length <= MaxUrgentBytes
            && duties?.IsUrgent(proposal.LentPayload.Span) == true && !proposal.GoesFirst;

        // A tick of the lease clock is refused along with renewals, so no lease expires for lack of room here.
        if (!HasRoom(proposal, waiting) && (proposal.IsUrgent || !proposal.IsDuty))
        {
            return false;
        }

        if (!proposal.IsUrgent && !resources.TryAdmitSession(proposal.LentPayload))
        {
            return false;
        }

        waiting.Add(proposal);

        // One turn can deliver a large write to each of a thousand groups.
        if (proposal.LentPayload.Length >= UnitBytes)
        {
            Account(waiting);
        }

        return true;
    }

    /// <summary>Gets the memory of the group's proposals, without the payloads that are in its log.</summary>
    private long HeldBytes(WaitingProposals waiting)
    {
        long callers = waiting.Count + forwarder.Count + pending.Callers;
        return (waiting.Bytes + forwarder.Bytes + (callers * OverheadBytes)) & -UnitBytes;
    }

    private bool FitsUnit(Proposal proposal, WaitingProposals waiting) =>
        HeldBytes(waiting) + pending.Bytes + proposal.LentPayload.Length < UnitBytes;

    private bool HasRoom(Proposal proposal, WaitingProposals waiting)
    {
        if (proposal.IsUrgent
            ? waiting.UrgentCount >= GroupSettings.WaitingMax
            : waiting.Count >= GroupSettings.WaitingMax || waiting.Bytes >= group.Settings.WaitingBytesMax)
        {
            return false;
        }

        SharedMemory node = group.Turn.Memory.Waiting;
        long leaderless = group.Turn.Memory.Leaderless.Bytes;
        long total = node.Bytes + group.Turn.Memory.Pending.Bytes + leaderless;
        if (total <= node.MaxBytes || FitsUnit(proposal, waiting))
        {
            return true;
        }

        // What leaders took before they lost their quorum stays until it returns. The other groups still get a quarter
        // of the budget, for which the limits rise by at most half of it.
        total -= Math.Clamp(leaderless - (node.MaxBytes / 4 * 5), 0, node.MaxBytes / 2);
        return proposal.IsUrgent
            ? total / 2 < node.MaxBytes
            : total / 3 < node.MaxBytes / 2 && !node.IsExceededBy(HeldBytes(waiting));
    }
}
