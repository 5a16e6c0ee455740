using System.Collections.Immutable;
using Replication.Cluster.Nodes;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>What a node has learned of the sizes of the placed groups. Immutable.</summary>
/// <param name="Bytes">The last reported size of each group.</param>
/// <param name="Departures">The replicas that are leaving a node or have just left, and until when they count.</param>
internal sealed record ReplicaSizes(
    ImmutableDictionary<GroupId, long> Bytes, ImmutableDictionary<(GroupId Group, NodeId From), TimeSpan> Departures)
{
    public static ReplicaSizes Unknown { get; } = new([], []);

    public static CopyProgress? CopyOf(GroupId group, NodeHealth target) =>
        target.Report?.Space?.Copies.FirstOrDefault(copy => copy.Group == group);

    public long? Of(GroupId group) => Bytes.TryGetValue(group, out long bytes) ? bytes : null;

    /// <summary>Gets a node's space above its reserve after the moves in progress; null if it is unknown.</summary>
    /// <remarks>Space that is yet to be freed only stops further moves off a full node. No copy may count on it.
    /// </remarks>
    public long? FreeBytesOf(NodeHealth node, PlacementState state) => node.Report?.Space?.FreeBytes switch
    {
        null => null,
        < 0 and long free => free + Departures.Keys
            .Where(left => left.From == node.Id && state.Find(left.Group)?.ExpectedNodes.Contains(node.Id) != true)
            .Sum(left => Of(left.Group) ?? 0),
        long free => Math.Max(0, free - state.Moving.Where(group => group.Move!.To == node.Id)
            .Sum(group => Math.Max(0, (Of(group.Id) ?? 0) - (CopyOf(group.Id, node)?.Bytes ?? 0)))),
    };
}
