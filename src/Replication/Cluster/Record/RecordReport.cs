using Replication.Cluster.Levels;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>What a node tells the others until the cluster has the newest level, and afterwards while it has a
/// group that the catalog lacks.</summary>
/// <param name="Stage">How far the sender is on the way to the record.</param>
/// <param name="IsFounding">Whether it takes the cluster for new, and has met no founder that objects.</param>
/// <param name="Nodes">The members of its groups.</param>
/// <param name="Groups">Some of its groups that the catalog lacks. Those that may have a history come first.</param>
/// <param name="Pinned">Its groups whose members differ from the catalog's.</param>
internal sealed record RecordReport(
    GateStage Stage,
    bool IsFounding,
    IReadOnlyList<NodeId> Nodes,
    IReadOnlyList<ReportedGroup> Groups,
    IReadOnlyList<GroupId> Pinned) : CatalogPacket
{
    /// <summary>Gets the highest level that the sender agrees to.</summary>
    public ClusterLevel Allowed { get; init; }

    /// <summary>Gets the highest level that the sender has promised.</summary>
    public ClusterLevel Promised { get; init; }

    /// <summary>Gets the level that a node must support to send or read this report.</summary>
    public ClusterLevel Level => ((ClusterLevel[])[FormatLevels.Oldest, Allowed, Promised]).Max();

    public GateStage StageAt(ClusterLevel level) => Promised >= level ? Stage
        : Allowed >= level ? GateStage.Willing : GateStage.Holding;

    /// <summary>Gets the report for a node that supports no higher level.</summary>
    public RecordReport UpTo(ClusterLevel level) =>
        this with { Allowed = Allowed < level ? Allowed : level, Promised = Promised < level ? Promised : level };
}

/// <summary>A group in a <see cref="RecordReport"/>. Only a founded one can have or get a history.</summary>
internal sealed record ReportedGroup(GroupRecord Record, GroupSource Source, bool IsFounded, bool HasLog)
{
    /// <summary>Gets those of the report's nodes that the sender's residency rules exclude.</summary>
    public IReadOnlyList<NodeId> Excluded { get; init; } = [];
}

/// <summary>A node's progress through the gate. The numbers are sent between nodes.</summary>
internal enum GateStage : byte
{
    /// <summary>Its settings, or a dormant group without a name, keep the level down.</summary>
    Holding = 0,

    /// <summary>It would agree, and has written nothing.</summary>
    Willing = 1,

    /// <summary>It founds no declared group by itself any more, and no older release opens its directory.</summary>
    Promised = 2,

    /// <summary>It also has the catalog, and reports its groups.</summary>
    Reporting = 3,
}
