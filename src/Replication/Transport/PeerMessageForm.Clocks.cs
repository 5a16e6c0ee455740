using Replication.Codecs;

namespace Replication.Transport;

/// <content>The reports that confirm a clock jump, and the readings that measure downtime.</content>
internal static partial class PeerMessageForm
{
    private const int ClockReportFields = HeadFields + 2;
    private const int ClockReadingFields = HeadFields + 6;

    private static void WriteClockReport(ref StrictWriter writer, ClockReport report)
    {
        WriteHead(ref writer, PeerMessageKind.ClockReport, report.Group, ClockReportFields);
        writer.Write(report.UnixMilliseconds);
        writer.Write(report.WantsReply);
    }

    private static ClockReport ReadClockReport(ref StrictReader reader, GroupId group) => group != default
        ? throw new MalformedMessageException($"A clock report belongs to no group, but this one names {group}.")
        : new ClockReport(ReadNotNegative(ref reader, "time", ClockReport.MaxUnixMilliseconds), reader.ReadBoolean());

    private static void WriteClockReading(ref StrictWriter writer, ClockReading reading)
    {
        WriteHead(ref writer, PeerMessageKind.ClockReading, reading.Group, ClockReadingFields);
        writer.Write(reading.Term.Value);
        writer.Write(reading.Serial);
        writer.Write(reading.AskedAt);
        writer.Write(reading.IsReply);
        writer.Write(reading.Wall);
        writer.Write(reading.Steady);
    }

    private static ClockReading ReadClockReading(ref StrictReader reader, GroupId group) =>
        new(group, ReadTerm(ref reader), reader.ReadInt64(), reader.ReadInt64())
        {
            IsReply = reader.ReadBoolean(),
            Wall = ReadNotNegative(ref reader, "time", ClockReport.MaxUnixMilliseconds),
            Steady = ReadNotNegative(ref reader, "time", ClockReport.MaxUnixMilliseconds),
        };
}
