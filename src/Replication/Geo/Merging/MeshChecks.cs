using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Merging;

/// <summary>Checks an active-active link against the state of its members.</summary>
internal static class MeshChecks
{
    /// <summary>Refuses a pair of groups unless each can hold what the other accepts.</summary>
    public static void RequireCompatible(GroupProfile peer, GroupProfile own, string group)
    {
        LinkChecks.RequireCompatible(peer, own, group);
        if (own.Kind != GroupKind.KeyValueStore || Describe(peer.Limits) != Describe(own.Limits))
        {
            throw new LinkException(LinkError.Incompatible, own.Kind != GroupKind.KeyValueStore
                ? $"'{group}' is not a key-value store, so it cannot have an active-active link."
                : $"Cluster {peer.ClusterId} has smaller limits ({Describe(peer.Limits)}) than this one "
                    + $"({Describe(own.Limits)}). Make them equal.");
        }
    }

    /// <summary>Refuses a configuration unless a cluster already has the same link, or can start it.</summary>
    public static void RequireFits(GeoState state, EngineSnapshot data, Mesh wanted)
    {
        string cluster = $"The store at {wanted.Self.Address}";
        if (data.Metadata is GroupHead { IsEtcd: true })
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"{cluster} is in etcd mode, which needs one order of all writes. Use an active-passive link.");
        }

        if (data.Metadata is GroupHead head && FirstUnique(head, wanted) is { } index)
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"{cluster} has the unique index {index}, which cannot hold across clusters. Drop it, or merge "
                + "other prefixes.");
        }

        if (state.Links is [var other, ..])
        {
            throw new LinkException(
                LinkError.WrongState,
                $"{cluster} has the active-passive link '{other.Name}', and cannot have both kinds. Delete it first.");
        }

        if (state.Mesh is { } mesh && (mesh.Name != wanted.Name || mesh.MaxAbsence != wanted.MaxAbsence
            || !mesh.Rules.SequenceEqual(wanted.Rules)))
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"{cluster} has the link {Describe(mesh)}, not {Describe(wanted)}. Give the same name and settings.");
        }

        if (state.Mesh is null && FirstUsed(data, wanted) is { } rule)
        {
            throw new LinkException(
                LinkError.NotEmpty,
                $"{cluster} already has keys with the prefix '{rule.Prefix}'. Export and delete them, or merge another "
                + "prefix.");
        }
    }

    public static IndexDefinition? FirstUnique(GroupHead head, Mesh mesh) => Array.Find(head.Indexes, index =>
        index is { IsLive: true, Definition.IsUnique: true }
        && mesh.Overlaps(KeyRange.Prefix(index.Definition.PrefixBytes)))?.Definition;

    public static MergeRule? FirstUsed(EngineSnapshot data, Mesh mesh) => Array.Find(mesh.Rules, rule =>
        KeyRange.Prefix(rule.Prefix) is var range && data.Rows(KeySpace.User, range.From, range.To).Any());

    /// <summary>Refuses a peer that may have missed a delete, given its cursor in this cluster's changes.</summary>
    public static void RequireCurrent(GroupHead head, long member, MergeCursor cursor)
    {
        MergeProgress progress = MergeProgress.Of(head);
        if (progress.HasLeftBehind(progress.Find(member)!, cursor))
        {
            throw new LinkException(LinkError.Compacted, LeftBehind(head.Geo.Mesh!, member));
        }
    }

    /// <summary>Refuses to go on after this cluster has lost changes that a peer has merged. The peer would skip the
    /// new changes that reuse their numbers, and never send the lost ones back.</summary>
    public static void RequireIntact(GroupHead head, MergeCursor cursor, MergeProof? proof)
    {
        if (MergeProgress.HasLost(head, cursor, proof))
        {
            int epoch = Math.Max(head.HighestEpoch, MergeProgress.EpochOf(head, cursor)) + 1;
            string caveat = head.Has(Feature.TermOrigins) ? "" : " Its upgrade is not finished, so a counter that it "
                + "has changed since then loses its lost increments. Export the peer's counters first.";
            throw new LinkException(
                LinkError.Diverged,
                $"{head.Geo.Mesh!.Self.Address} has lost writes that a peer has merged, as after a return to older "
                + $"disks, so merging has stopped. Run 'store raise-epoch --epoch {epoch}' there to merge both sides "
                + $"again.{caveat}");
        }
    }

    public static string LeftBehind(Mesh mesh, long member) =>
        $"{mesh.Peers.First(peer => peer.Id == member).Address} has missed deletes that {mesh.Self.Address} no longer "
        + $"remembers: it was absent for more than {mesh.MaxAbsence}, or lost data. It must be seeded again: export "
        + $"the merged keys there, which may have writes that no peer has. Then delete link '{mesh.Name}' and those "
        + "keys there, and create the link again.";

    public static LinkException NotAMember() => new(
        LinkError.NotFound,
        "The other cluster does not have this link to this cluster. Finish creating it there, or remove that peer.");

    private static string Describe(Mesh mesh) =>
        $"'{mesh.Name}' ({string.Join<MergeRule>(", ", mesh.Rules)}; maximum absence {mesh.MaxAbsence})";

    private static string Describe(KeyValueLimits limits) =>
        $"KeyBytesMax {limits.KeyBytesMax}, ValueBytesMax {limits.ValueBytesMax}, BatchBytesMax "
        + $"{limits.BatchBytesMax}, BatchOperationsMax {limits.BatchOperationsMax}";
}
