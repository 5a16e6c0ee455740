using Replication.Codecs;
using Replication.Primitives;
using static Replication.Cluster.Placement.PlacementFields;

namespace Replication.Cluster.Placement;

/// <summary>The form of a <see cref="PlacementPacket"/> on the wire.</summary>
internal static class PlacementPacketCodec
{
    private const byte ReportTag = 1;
    private const byte CommandsTag = 2;
    private const byte StateRequestTag = 3;
    private const byte StateCopyTag = 4;
    private const byte ProbeTag = 5;
    private const byte LeaderOrderTag = 6;

    public static byte[] Write(PlacementPacket packet) => Encode(packet, WritePacket);

    /// <inheritdoc cref="Decode"/>
    public static PlacementPacket Read(ReadOnlyMemory<byte> bytes) => Decode(bytes, ReadPacket);

    private static void WritePacket(ref StrictWriter writer, PlacementPacket packet)
    {
        switch (packet)
        {
            case NodeReport report:
                WriteNumbers(ref writer, ReportTag, report.Version);
                writer.Write(report.IsCoordinator);
                writer.Write(report.IsDiskFull);
                writer.Write(report.Replicas);
                WriteNodes(ref writer, report.Heard);
                WriteList(ref writer, report.Notes, WriteNote);
                WriteGroupIds(ref writer, report.Led);
                report.Space?.Write(ref writer);
                break;
            case CommandBatch batch:
                writer.Write(CommandsTag);
                writer.Write(PlacementCodec.WriteCommands(batch.Commands).AsSpan());
                break;
            case StateRequest:
                writer.Write(StateRequestTag);
                break;
            case StateCopy copy:
                writer.Write(StateCopyTag);
                writer.Write(PlacementCodec.WriteState(copy.State).AsSpan());
                writer.Write(MembershipCodec.Write(copy.Members).AsSpan());
                writer.Write(copy.MembersIndex.Value);
                break;
            case ReplicaProbe probe:
                WriteNumbers(ref writer, ProbeTag, probe.Group.Value, probe.Generation, probe.Term.Value, probe.Round);
                writer.Write(probe.IsReply);
                break;
            case LeaderOrder order:
                WriteNumbers(ref writer, LeaderOrderTag, order.Group.Value, order.Target.Value);
                break;
            default:
                throw new ArgumentException($"{packet} has no encoding.", nameof(packet));
        }
    }

    private static PlacementPacket ReadPacket(ref StrictReader reader) => reader.ReadByte() switch
    {
        ReportTag => new NodeReport(
            ReadNumber(ref reader), reader.ReadBoolean(), reader.ReadBoolean(),
            (int)reader.ReadInRange(0, int.MaxValue), ReadNodes(ref reader), ReadList(ref reader, ReadNote),
            ReadList(ref reader, ReadGroupId))
        {
            Space = reader.End ? null : SpaceReport.Read(ref reader),
        },
        CommandsTag => new CommandBatch(PlacementCodec.ReadCommands(reader.ReadBytesMemory())),
        StateRequestTag => new StateRequest(),
        StateCopyTag => new StateCopy(
            PlacementCodec.ReadState(reader.ReadBytesMemory()), MembershipCodec.Read(reader.ReadBytesMemory()),
            new(ReadNumber(ref reader))),
        ProbeTag => new ReplicaProbe(
            ReadGroupId(ref reader), ReadNumber(ref reader), ReadTerm(ref reader), ReadNumber(ref reader),
            reader.ReadBoolean()),
        LeaderOrderTag => new LeaderOrder(ReadGroupId(ref reader), ReadNode(ref reader)),
        _ => throw Malformed("an unknown packet"),
    };

    private static void WriteNote(ref StrictWriter writer, MoveNote note)
    {
        WriteNumbers(ref writer, note.Group.Value, note.Generation, (long)note.Phase);
        writer.WriteText(note.Obstacle ?? string.Empty);
    }

    private static MoveNote ReadNote(ref StrictReader reader) => new(
        ReadGroupId(ref reader), ReadNumber(ref reader), (MovePhase)reader.ReadInRange(0, (long)MovePhase.Cancelling),
        reader.ReadString() is { Length: > 0 } obstacle ? obstacle : null);
}
