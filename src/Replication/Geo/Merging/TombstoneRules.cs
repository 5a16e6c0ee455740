using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Merging;

/// <summary>Decides when a cluster may forget a deleted key.</summary>
internal static class TombstoneRules
{
    // A peer that loses less than this in a quorum recovery can still resynchronize.
    private const long MinAgeMilliseconds = 60_000;

    /// <summary>Lists the oldest tombstones that each peer has acknowledged or has ignored for too long. Once the link
    /// is deleted, lists all its rows.</summary>
    public static IEnumerable<Row> Garbage(EngineSnapshot state, GroupHead head, long now)
    {
        if (head.Geo.Mesh is not { } mesh)
        {
            return MergeRows.All(state);
        }

        MergeProgress progress = MergeProgress.Of(head);
        long limit = (long)mesh.MaxAbsence.TotalMilliseconds;
        return state.Rows(SystemTable.MergeTombstones).TakeWhile(row =>
            row.Revisions.Create is var deletedAt && now - deletedAt >= Math.Min(MinAgeMilliseconds, limit)
            && progress.Peers.All(peer => peer.Acknowledged >= SystemRows.NumberOf(row) || peer.IsExpired
                || now - Math.Max(deletedAt, peer.JoinedAt) > limit));
    }

    /// <summary>Notes that the tombstones through a sequence number are gone.</summary>
    public static MergeProgress Collected(MergeProgress progress, long through) => progress with
    {
        Peers = Array.ConvertAll(progress.Peers, peer =>
            peer with { Collected = through, IsExpired = peer.IsExpired || peer.Acknowledged < through }),
    };
}
