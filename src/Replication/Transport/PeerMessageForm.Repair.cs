using Replication.Codecs;

namespace Replication.Transport;

/// <content>The messages of a repair.</content>
internal static partial class PeerMessageForm
{
    private const int RepairReportFields = HeadFields + 3;
    private const int RepairEntriesFields = HeadFields + 1;
    private const int DropFields = HeadFields + 4;

    private static void WriteDrop(ref StrictWriter writer, DropMessage message)
    {
        WriteHead(ref writer, PeerMessageKind.Drop, message.Group, DropFields);
        writer.Write((byte)message.Step);
        writer.Write(message.Term.Value);
        writer.Write(message.Ticket);
        writer.Write(message.AskedAt.Nanoseconds);
    }

    private static DropMessage ReadDrop(ref StrictReader reader, GroupId group) => new(
        group,
        (DropStep)ReadNotNegative(ref reader, "drop step", (long)DropStep.Returned),
        ReadTerm(ref reader),
        reader.ReadInt64(),
        new(ReadNotNegative(ref reader, "time")));

    private static void WriteRepairReport(ref StrictWriter writer, RepairReport report)
    {
        WriteHead(ref writer, PeerMessageKind.RepairReport, report.Group, RepairReportFields);
        writer.Write((byte)report.Status);
        writer.Write(report.Term.Value);
        writer.Write(report.Index.Value);
    }

    private static void WriteRepairEntries(ref StrictWriter writer, RepairEntries entries)
    {
        WriteHead(ref writer, PeerMessageKind.RepairEntries, entries.Group, RepairEntriesFields);
        WriteRaft(ref writer, entries.Append);
    }

    private static RepairReport ReadRepairReport(ref StrictReader reader, GroupId group) => new(
        group,
        (RepairStatus)ReadNotNegative(ref reader, "repair status", (long)RepairStatus.WantsState),
        ReadTerm(ref reader),
        ReadIndex(ref reader));

    private static RepairEntries ReadRepairEntries(ref StrictReader reader, GroupId group) =>
        reader.ReadArrayHeader() == AppendEntriesFields && reader.ReadByte() == (byte)PeerMessageKind.AppendEntries
        && reader.ReadInt64() == group.Value
            ? new RepairEntries(ReadRaft(ref reader, PeerMessageKind.AppendEntries, group))
            : throw new MalformedMessageException($"A RepairEntries message must hold entries of group {group}.");
}
