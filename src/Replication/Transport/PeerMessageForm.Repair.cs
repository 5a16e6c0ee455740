using MessagePack;
using Replication.Codecs;
using Replication.Errors;
using Replication.Primitives;

namespace Replication.Transport;

/// <content>The messages of a repair.</content>
internal static partial class PeerMessageForm
{
    private const int RepairReportFields = HeadFields + 3;
    private const int RepairEntriesFields = HeadFields + 1;

    private static void WriteRepairReport(ref MessagePackWriter writer, RepairReport report)
    {
        WriteHead(ref writer, PeerMessageKind.RepairReport, report.Group, RepairReportFields);
        writer.Write((byte)report.Status);
        writer.Write(report.Term.Value);
        writer.Write(report.Index.Value);
    }

    private static void WriteRepairEntries(ref MessagePackWriter writer, RepairEntries entries)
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
