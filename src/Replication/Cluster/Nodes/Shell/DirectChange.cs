using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Steps a <see cref="MembershipDriver"/> for a call. It needs no catalog. A call that was given up can be
/// made again.</summary>
internal sealed class DirectChange(GroupClient group, NodeId self, MembershipChange change, TimeProvider time)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Gets a function that derives the wanted members from the present ones, in place of the change. It must
    /// leave its own result unchanged.</summary>
    public Func<Membership, RaftMember[]>? Choose { get; init; }

    /// <summary>Makes the change.</summary>
    /// <param name="cancellationToken">Gives up between two steps.</param>
    /// <returns>The members after it.</returns>
    public async Task<Membership> RunAsync(CancellationToken cancellationToken)
    {
        ThrowIfNoMember();

        // A node that lags may know members of long ago, and would call done what never happened.
        ReadPosition known =
            await group.ReadIndexAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        Queue<MembersProposal> due = [];
        MembershipDriver driver = new(Term.Zero, due.Enqueue);
        while (true)
        {
            group.ThrowIfStopped();
            GroupStatus status = group.Status;
            if (status.Raft.CommitIndex >= known.AppliedId.Index && driver.Advance(status, Wanted))
            {
                return status.Raft.Membership;
            }

            if (due.TryDequeue(out MembersProposal? proposal))
            {
                ProposalCompletion completion =
                    await group.ProposeAsync(proposal.Payload, cancellationToken).ConfigureAwait(false);
                proposal.Complete(completion);
                ThrowIfFinal(completion, driver.Proposed!);
            }

            await Task.Delay(Pause, time, cancellationToken).ConfigureAwait(false);
        }

        RaftMember[] Wanted(Membership present)
        {
            // Only a node that repeats its own removal may be told that there is nothing to do.
            if (driver.Proposed is null && !change.Removed.Contains(change.RequestedBy))
            {
                ThrowIfUnauthorized(present);
            }

            RaftMember[] wanted = Choose?.Invoke(present) ?? change.ApplyTo(present);
            if (!wanted.SequenceEqual(present.Members))
            {
                ThrowIfUnauthorized(present);
            }

            return wanted;
        }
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

    // Whether a lost answer was one of success is seen by the members themselves.
    private void ThrowIfFinal(in ProposalCompletion completion, IReadOnlyList<RaftMember> next)
    {
        bool isPassing = completion.Outcome != WriteOutcome.Rejected
            || completion.Reason is RejectReason.MembershipChangeInProgress or RejectReason.MemberNotCaughtUp
                or RejectReason.TransferInProgress or RejectReason.NotLeader or RejectReason.Overloaded;
        if (!isPassing)
        {
            throw NodeErrors.MembersRefused($"group {group.Name}", next, completion.Reason, completion.Leader);
        }
    }
}
