using Replication.Cluster.Placement;
using Replication.Codecs;
using Replication.Raft.Primitives;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Nodes;

/// <summary>Gives a node id to one data directory for good, unless the record already knows that id.</summary>
/// <param name="Id">The new id.</param>
/// <param name="Directory">The id of the empty directory. A node that loses it never has that id again.</param>
/// <param name="Replaces">The node that it is to replace; none for an additional node.</param>
internal sealed record NodeReservation(NodeId Id, Guid Directory, NodeId Replaces) : PlacementCommand
{
    public const byte Tag = 50;

    public static void Write(ref StrictWriter writer, NodeReservation reservation)
    {
        writer.Write(reservation.Id.Value);
        writer.WriteText(reservation.Directory.ToString("N"));
        writer.Write(reservation.Replaces.Value);
    }

    public static NodeReservation Read(ref StrictReader reader) =>
        new(ReadNode(ref reader), ReadDirectory(ref reader), ReadNode(ref reader));

    public PlacementState ApplyTo(PlacementState state) =>
        !state.HasRecord || state.Roster.Nodes.ContainsKey(Id) || state.Roster.Reserved.ContainsKey(Id)
            ? state
            : state with { Roster = state.Roster with { Reserved = state.Roster.Reserved.Add(Id, this) } };

    private static Guid ReadDirectory(ref StrictReader reader) =>
        Guid.TryParseExact(reader.ReadString(), "N", out Guid id) ? id : throw Malformed("a bad directory id");
}
