using Replication.Cluster.Levels;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.Raft;
using Replication.Storage.Engine;
using StoredHold = Replication.Kv.History.HistoryHold;

namespace Replication.Cluster.Purging.Shell;

/// <summary>What the leader of one group does in a round of a purge. First it takes the target. In a later round it
/// proposes the entry that starts the purge, once nothing needs the history up to the target.</summary>
/// <param name="replica">The group.</param>
/// <param name="round">The request.</param>
/// <param name="pair">The cluster's standby record, if it has one.</param>
/// <param name="nodes">The nodes that the round asks.</param>
internal sealed class LeaderPurge(LinkedReplica replica, PurgeMessage round, StandbyRecord? pair, Membership nodes)
{
    public string Name => replica.Group.Name;

    /// <summary>Gets the target, if this round has taken it.</summary>
    public PurgeTarget? NewTarget { get; private set; }

    public List<PurgeNote> Notes { get; } = [];

    /// <summary>Tells whether a state has applied a purge that covers a target.</summary>
    public static bool HasBegun(GroupHead head, PurgeTarget target) =>
        head.PurgeIndex > target.Index && head.PurgedRevision >= target.Revision;

    /// <summary>Returns false if the group did not confirm its leader or commit the entry in time.</summary>
    public async Task<bool> TryRunAsync(CancellationToken token)
    {
        try
        {
            await replica.CatchUpAsync(token).ConfigureAwait(false);
            (GroupHead? head, long index) = replica.Read((state, own) => ((GroupHead?)own, state.Id.Index.Value));
            if (!head.Has(Feature.Purges))
            {
                Wait($"'{Name}' has not finished its upgrade to release 0.6.");
            }
            else if (Array.Find(round.Targets, each => each.Group == Name) is not { } target)
            {
                TakeTarget(head, index);
            }
            else if (round.Step != PurgeStep.Survey && !HasBegun(head, target))
            {
                await BeginAsync(head, index, target, token).ConfigureAwait(false);
            }

            return true;
        }
        catch (Exception error) when (error is ReplicationException or OperationCanceledException)
        {
            return false;
        }
    }

    private static bool IsLinkHold(GroupHead head, StoredHold hold) =>
        Array.Exists(head.Geo.Links, link => link.Id == hold.Id);

    private static bool HasReached(GroupHead head, PurgeTarget? source) =>
        source is not null && head is { HasData: true, Geo.ManagedLink: not null }
        && head.Check(new StorePosition(0, source.HistoryId, source.Revision, default)) == StoreError.None
        && (head.FirstKept ?? 0) >= source.FirstKept;

    private void Wait(string text) => Notes.Add(PurgeNote.Waiting(text));

    private void Note(RemainingCopyKind kind, NoteState state, string text) => Notes.Add(new(kind, state, text));

    private void TakeTarget(GroupHead head, long index)
    {
        if (HoldsOf(head).Any(hold => !IsLinkHold(head, hold) && !ScanHolds.IsScan(hold.Id)))
        {
            Note(
                RemainingCopyKind.Hold, NoteState.NeedsConsent,
                "A backup or an application holds its history. The purge would end that, and the chain of backups.");
            Note(
                RemainingCopyKind.Backup, NoteState.Final,
                "It had a hold, as after a backup. Earlier backups keep what they have until they are pruned. In a "
                + "bucket with versioning, a lifecycle rule must then remove their old versions.");
        }

        if (head.Geo.Role == GeoRole.Fenced && head is StoreHead)
        {
            Note(
                RemainingCopyKind.Hold, NoteState.NeedsConsent,
                "It is fenced, and keeps its history for the report of a failback. The purge would end that.");
        }

        NoteOtherCopies(head);
        if (round.Sources is null || HasReached(head, Array.Find(round.Sources, each => each.Group == Name)))
        {
            NewTarget = new(Name, head.HistoryId, head.Revision, head.FirstKept ?? 0, index);
        }

        // The round in which a target is taken says nothing yet about the files.
        if (round.Step != PurgeStep.Survey)
        {
            Notes.Add(NewTarget is null
                ? PurgeNote.Waiting($"'{Name}' has not caught up with the primary. It is at {head.Revision}.")
                : PurgeNote.Working("The purge begins."));
        }
    }

    private void NoteOtherCopies(GroupHead head)
    {
        foreach (DivergenceReport report in head.Geo.Reports)
        {
            Note(
                RemainingCopyKind.DivergenceReport, NoteState.Final,
                $"Divergence report {report.Id} of '{Name}' has lost writes. Delete it, and purge again.");
        }

        foreach (Link link in head.Geo.Links.Where(link =>
            !(link.IsManaged && pair is { IsPaired: true } && link.Peer.ClusterId == pair.Peer!.ClusterId)))
        {
            Note(
                RemainingCopyKind.OtherCluster, NoteState.Final,
                $"Link '{link.Name}' leads to {link.Peer}, which has its own copy. Purge it there.");
        }

        if (head.Geo.Mesh is not null)
        {
            Note(
                RemainingCopyKind.OtherCluster, NoteState.Final,
                "Each active-active peer needs its own purge, and keeps deleted keys as tombstones and values in its "
                + "conflict log.");
        }

        foreach (RaftMember member in replica.Group.Status.Raft.Membership.Members
            .Where(member => member.HoldsData && nodes.Find(member.Id) is null))
        {
            Note(
                RemainingCopyKind.Node, NoteState.Final,
                $"Node {member.Id} has a replica, but is not a member of the catalog, so it could not be checked.");
        }
    }

    private async Task BeginAsync(GroupHead head, long index, PurgeTarget target, CancellationToken token)
    {
        if (FindObstacle(head, index, target) is { } obstacle)
        {
            Notes.Add(obstacle);
            return;
        }

        // A change of the links makes the entry fail, and the next round repeats it.
        LinkCommand purge = new(LinkStep.Purge, head.Geo.Version) { Number = target.Revision };
        replica.TookEffect(await replica.Group.ProposeAsync(purge.ToPayload(), token).ConfigureAwait(false));
        Notes.Add(PurgeNote.Working("The purge begins."));
    }

    private PurgeNote? FindObstacle(GroupHead head, long index, PurgeTarget target)
    {
        if (head.Revision < target.Revision || index < target.Index)
        {
            return PurgeNote.Waiting($"'{Name}' was replaced, or has lost writes, since the purge began.");
        }

        if (head.IsImporting || replica.Read((state, _) => state.Rows(KeySpace.Staging, default, default).Any()))
        {
            return PurgeNote.Waiting($"'{Name}' has an unfinished import or copy.");
        }

        // A dropped index still has entries, and one that is being built names a key.
        if (Array.Exists(head.Indexes, each => each.Phase != IndexPhase.Complete))
        {
            return PurgeNote.Waiting($"'{Name}' is building or dropping an index, and is at entry {index}.");
        }

        foreach (StoredHold hold in HoldsOf(head).Where(hold => hold.Revision < target.Revision))
        {
            Link? link = Array.Find(head.Geo.Links, each => each.Id == hold.Id);
            bool movesOn = link is not null || ScanHolds.IsScan(hold.Id);
            if (round.Step < (movesOn ? PurgeStep.EndAllHolds : PurgeStep.EndHolds))
            {
                string holder = link is not null ? $"Link '{link.Name}'" : movesOn ? "A scan" : "An application";
                return new(
                    RemainingCopyKind.Hold, NoteState.Waiting,
                    $"{holder} holds the history of '{Name}' after revision {hold.Revision}.");
            }
        }

        return null;
    }

    // A finished scan keeps its hold for a while, in case a watch follows.
    private IEnumerable<StoredHold> HoldsOf(GroupHead head)
    {
        long now = Math.Max(replica.Group.UtcUnixMilliseconds, replica.LogTime.UnixMilliseconds);
        return ((head as StoreHead)?.Holds ?? []).Where(
            hold => hold.Until > now + (ScanHolds.IsScan(hold.Id) ? (long)ScanHolds.Linger.TotalMilliseconds : 0));
    }
}
