using MessagePack;
using Replication.Codecs;
using Replication.Errors;
using Replication.Primitives;

namespace Replication.Transport;

/// <content>The reports that confirm a clock jump.</content>
internal static partial class PeerMessageForm
{
    private const int ClockReportFields = HeadFields + 2;

    private static void WriteClockReport(ref MessagePackWriter writer, ClockReport report)
    {
        WriteHead(ref writer, PeerMessageKind.ClockReport, report.Group, ClockReportFields);
        writer.Write(report.UnixMilliseconds);
        writer.Write(report.WantsReply);
    }

    private static ClockReport ReadClockReport(ref StrictReader reader, GroupId group) => group != default
        ? throw new MalformedMessageException($"A clock report belongs to no group, but this one names {group}.")
        : new ClockReport(ReadNotNegative(ref reader, "time", ClockReport.MaxUnixMilliseconds), reader.ReadBoolean());
}
