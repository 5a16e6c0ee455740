using Replication.Errors;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Sends a caller's change to a group's leader, which may run an earlier release, in the steps of
/// <see cref="MemberLists"/>. It needs no catalog.</summary>
/// <remarks>Each step begins with the members as they are, so that one whose answer got lost is not made twice, and a
/// call that was given up can be made again.</remarks>
internal sealed class MembershipSteps(GroupClient group, NodeId self, MembershipChange change, TimeProvider time)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);
    private LogIndex _knownIndex;

    /// <summary>Gets a function that derives the wanted members from the present ones, in place of the change. It must
    /// leave its own result unchanged.</summary>
    public Func<Membership, RaftMember[]>? Choose { get; init; }

    public static QuorumUnavailableException Refusal(
        string subject, IReadOnlyList<RaftMember> next, RejectReason reason, NodeId leader)
    {
        string why = reason switch
        {
            RejectReason.MajorityNotActive =>
                "no majority of the new voters is reachable, so the group would become unavailable",
            RejectReason.CopyRuleUnmet => "they could not satisfy the commit rule of the group",
            RejectReason.WitnessCantTurn =>
                "a member cannot change to or from a witness; remove the node and add a new one",
            _ => $"{reason}",
        };
        return new QuorumUnavailableException(
            $"Cannot change the members of {subject} to {new Membership(next)}: {why}. The current members keep "
                + "running. Fix the cause, then repeat the call.",
            reason,
            leader);
    }

    /// <summary>Makes the change.</summary>
    /// <param name="cancellationToken">Gives up between two steps.</param>
    /// <returns>The members after it.</returns>
    public async Task<Membership> RunAsync(CancellationToken cancellationToken)
    {
        ThrowIfNoMember();

        // A node that lags may know members of long ago, and would call done what never happened.
        ReadPosition known =
            await group.ReadIndexAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        _knownIndex = known.AppliedId.Index;
        Membership present = await SettledAsync(cancellationToken).ConfigureAwait(false);
        if (!change.Removed.Contains(change.RequestedBy))
        {
            // Only a node that repeats its own removal may be told that there is nothing to do.
            ThrowIfUnauthorized(present);
        }

        while (!IsReached(present))
        {
            ThrowIfUnauthorized(present);
            RaftMember[] next = MemberLists.NextStep(present.Members, Wanted(present));
            ProposalCompletion completion = await group
                .ProposeAsync(MembershipRequest.ToPayload(next, present), cancellationToken).ConfigureAwait(false);
            ThrowIfFinal(completion, next);
            await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
            present = await SettledAsync(cancellationToken).ConfigureAwait(false);
        }

        return present;
    }

    // The leader accepts a step only while these are still the members, so a removal cannot race with this check.
    private void ThrowIfUnauthorized(Membership present)
    {
        if (!change.RequestedBy.IsNone && present.Find(change.RequestedBy) is null)
        {
            throw new UnauthorizedAccessException(
                $"Node {change.RequestedBy} is not a member of group '{group.Name}', so it may not change it.");
        }
    }

    private void ThrowIfNoMember()
    {
        RaftStatus status = group.Status.Raft;
        if (status.Membership.Find(self) is null)
        {
            throw new QuorumUnavailableException(
                $"Node {self} is not a member of group {group.Name} and cannot change it. Send the request to a "
                + "member.",
                RejectReason.NotLeader,
                status.Leader);
        }
    }

    private async Task<Membership> SettledAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            group.ThrowIfStopped();
            RaftStatus status = group.Status.Raft;
            if (!status.Membership.IsJoint && status.CommitIndex >= status.MembershipIndex
                && status.CommitIndex >= _knownIndex)
            {
                return status.Membership;
            }

            await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
        }
    }

    private bool IsReached(Membership present) => Wanted(present).AsSpan().SequenceEqual([.. present.Members]);

    private RaftMember[] Wanted(Membership present) => Choose?.Invoke(present) ?? change.ApplyTo(present);

    // Whether a lost answer was one of success is seen by the members themselves.
    private void ThrowIfFinal(in ProposalCompletion completion, RaftMember[] next)
    {
        bool isPassing = completion.Outcome != WriteOutcome.Rejected
            || completion.Reason is RejectReason.MembershipChangeInProgress or RejectReason.MemberNotCaughtUp
                or RejectReason.TransferInProgress or RejectReason.NotLeader or RejectReason.Overloaded;
        if (!isPassing)
        {
            throw Refusal($"group {group.Name}", next, completion.Reason, completion.Leader);
        }
    }
}
