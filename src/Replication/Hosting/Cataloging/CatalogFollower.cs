using Replication.Catalog;
using Replication.Diagnostics;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;

namespace Replication.Hosting.Cataloging;

/// <summary>Gives the catalog's group the members that most other groups have, so that nobody has to change it by hand.
/// Any member may do this at any time. Thread-safe.</summary>
internal sealed class CatalogFollower(CatalogContext host)
{
    private const int MaxConfirmedGroups = 32;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    /// <summary>Changes the members if they differ. Gives up after the write timeout.</summary>
    /// <exception cref="Errors.QuorumUnavailableException">A group has no quorum.</exception>
    public async Task FollowAsync(CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        while (host.Groups.Catalog is { } catalog && Wanted(CatalogContext.MembersOf(catalog)) is not null
            && host.Time.GetElapsedTime(start) < host.Definition.Options.WriteTimeout)
        {
            if (!await StepAsync(catalog, token).ConfigureAwait(false))
            {
                return;
            }

            await Task.Delay(Pause, host.Time, token).ConfigureAwait(false);
        }
    }

    /// <summary>Follows a change that this node has made. If that removed this node from its last group, the others
    /// change the catalog, and may need this node's vote to do so. It therefore waits for them.</summary>
    public async Task SettleAsync(CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        await FollowAsync(token).ConfigureAwait(false);
        while (IsLeaving() && host.Time.GetElapsedTime(start) < host.Definition.Options.WriteTimeout)
        {
            await Task.Delay(Pause, host.Time, token).ConfigureAwait(false);
        }
    }

    /// <summary>Gets the members that the catalog should have.</summary>
    public Membership TargetOf(Membership present) =>
        CatalogMembers.Choose(host.ReferenceGroups().Select(group => Followed(group, present)), present);

    // A new learner that never connects must not hold up other changes.
    private Membership Followed(HostedGroup group, Membership present)
    {
        Membership members = CatalogContext.MembersOf(group);
        return members.Members.All(Counts) ? members : new(members.Members.Where(Counts), members.Outgoing);

        bool Counts(RaftMember member) => member.Votes || present.Find(member.Id) is not null || host.Speaks(member.Id);
    }

    private bool IsLeaving() => host.Groups.Catalog is { } catalog
        && host.Groups.All.Any(group => !group.Record.IsPlaced)
        && CatalogContext.MembersOf(catalog).Find(host.Self) is not null && host.ReferenceGroups().Length == 0;

    // Null if there is nothing to do, or nothing that could succeed now.
    private Membership? Wanted(Membership present)
    {
        Membership wanted = TargetOf(present);
        bool isDue = present.Find(host.Self) is not null
            && (present.IsJoint || !wanted.Members.SequenceEqual(present.Members))
            && wanted.Members.All(member => present.Find(member.Id) is not null || host.Speaks(member.Id));
        return isDue ? wanted : null;
    }

    // Returns whether another step may help.
    private async Task<bool> StepAsync(HostedGroup catalog, CancellationToken token)
    {
        // The leader accepts the step only while these are still the members. Reading them before the other groups
        // therefore keeps a node that lags from undoing a newer change.
        RaftStatus status = catalog.Client.Status.Raft;
        Membership present = status.Membership;
        if (present.IsJoint || status.CommitIndex < status.MembershipIndex || host.IsRecovering()
            || Wanted(present) is not { } wanted)
        {
            return true;
        }

        IEnumerable<HostedGroup> evidence = host.ReferenceGroups()
            .Where(group => Followed(group, present).Members.SequenceEqual(wanted.Members))
            .Take(MaxConfirmedGroups);
        await Task.WhenAll(evidence.Select(group => group.Client.ReadIndexForManyAsync(false, token).AsTask()))
            .ConfigureAwait(false);
        if (!wanted.Equals(Wanted(present)))
        {
            return true;
        }

        IReadOnlyList<RaftMember> next = CatalogMembers.NextStep(present, wanted);
        ProposalCompletion result =
            await catalog.Client.ProposeAsync(MembershipRequest.ToPayload(next, present), token).ConfigureAwait(false);
        await catalog.Client.LeaveStepAsync();
        if (result.Outcome == WriteOutcome.Committed)
        {
            string members = new Membership(next).ToString();
            host.Logger.CatalogMembersChanged(members);
        }

        // Without forwarding, this is left to the catalog's leader.
        return result.Outcome != WriteOutcome.Rejected
            || result.Reason is RejectReason.MembershipChangeInProgress or RejectReason.MemberNotCaughtUp
            || (result.Reason == RejectReason.NotLeader && host.Definition.Options.ForwardWrites);
    }
}
