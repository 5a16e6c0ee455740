using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Inspection;

namespace Replication.Cluster.Record.Shell;

/// <summary>Brings the placement up to date after a quorum recovery.</summary>
/// <remarks>Until then the recovered node stays the catalog's only member. That is how it recognizes the unfinished
/// work after a crash, and why no other node can act on the old placement.</remarks>
internal static class CatalogRecovery
{
    /// <summary>Tells whether the placement may still be that from before a recovery.</summary>
    public static bool IsRecovering(this CatalogContext host) =>
        host.Incarnation > 1 && host.Groups.Catalog?.Client.Status is { Raft.Membership.Members: [var only] } status
        && only.Id == host.Self
        && (!HasReplayed(status) || IsRosterOutdated(host)
            || host.Groups.CatalogMachine.Placement.Groups.Any(each => IsOutdated(host, each)));

    /// <summary>Tells whether a replica leads, and has applied all that earlier leaders committed.</summary>
    public static bool HasReplayed(GroupStatus status) =>
        status.Raft.Role == RaftRole.Leader && status.AppliedId.Term == status.Raft.CurrentTerm;

    /// <summary>Records which groups this node kept, if that is due. One call at a time.</summary>
    public static async Task RecoverAsync(this CatalogContext host, CatalogClient client, CancellationToken token)
    {
        if (!HasReplayed(host.Groups.Catalog!.Client.Status) || !host.IsRecovering())
        {
            return;
        }

        ILookup<bool, PlacedGroup> isKept = host.Groups.CatalogMachine.Placement.Groups
            .Where(group => group.Nodes.Count > 0).ToLookup(group => IsKept(host, group));
        foreach (PlacedGroup lost in isKept[false])
        {
            host.Logger.PlacedGroupLost(lost.Name, lost.Store);

            // A founder that never got an entry would answer weak reads as if the group were empty.
            if (host.Groups.Find(lost.Name)?.Client.Status.Raft.LastLogId == LogId.Zero)
            {
                await host.Changes.RemoveAsync(lost.Name, lost.Id).WaitAsync(token).ConfigureAwait(false);
            }
        }

        IEnumerable<KeptGroup> kept = isKept[true].Select(group =>
            new KeptGroup(group.Id, host.Groups.Find(group.Name)?.Client.Status.Raft.MembershipIndex ?? LogIndex.Zero));
        RecoverPlacement recovery = new(host.Self, [.. kept]);
        RecoverRoster roster = new(CatalogContext.MembersOf(host.Groups.Catalog).Members[0], host.Incarnation);
        await client.ProposeAsync(IsRosterOutdated(host) ? [roster, recovery] : [recovery], token)
            .ConfigureAwait(false);
    }

    private static bool IsRosterOutdated(CatalogContext host) =>
        host.Groups.CatalogMachine.Placement is { HasRecord: true, Roster: var roster }
        && roster.Incarnation < host.Incarnation;

    private static bool IsOutdated(CatalogContext host, PlacedGroup group) => group.Nodes.Count > 0
        && host.Groups.CatalogMachine.State.Groups.TryGetValue(group.Name, out CatalogChange? creation)
        && creation.Incarnation < host.Incarnation
        && !(group.Holders.SequenceEqual([host.Self]) && IsKept(host, group));

    private static bool IsKept(CatalogContext host, PlacedGroup group) =>
        host.Groups.Find(group.Name) is { Client.Status.Raft: var raft } hosted && hosted.Id == group.Id
        && PlacedRecovery.Keeps(host.Self, raft.Membership, raft.LastLogId, hosted.Record.AbsentAt);
}
