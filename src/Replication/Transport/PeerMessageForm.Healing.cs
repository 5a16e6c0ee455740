using Replication.Codecs;

namespace Replication.Transport;

/// <content>The reports of self-healing.</content>
internal static partial class PeerMessageForm
{
    private const int HealthReportFields = HeadFields + 5;

    private static void WriteHealthReport(ref StrictWriter writer, HealthReport report)
    {
        WriteHead(ref writer, PeerMessageKind.HealthReport, report.Group, HealthReportFields);
        writer.Write(report.Leaders);
        writer.Write(report.FlushLatency.Ticks);
        writer.Write(report.AcceptsLeaders);
        writer.Write((byte)report.Activity);
        NumberList.Write(ref writer, report.Heard);
    }

    private static HealthReport ReadHealthReport(ref StrictReader reader, GroupId group) => group != default
        ? throw new MalformedMessageException($"A health report belongs to no group, but this one names {group}.")
        : new HealthReport(
            (int)ReadNotNegative(ref reader, "number of leaders", int.MaxValue),
            new TimeSpan(ReadNotNegative(ref reader, "flush latency")),
            reader.ReadBoolean(),
            (HealingActivity)ReadNotNegative(ref reader, "healing activity", (long)HealingActivity.Acting),
            NumberList.Read(ref reader));
}
