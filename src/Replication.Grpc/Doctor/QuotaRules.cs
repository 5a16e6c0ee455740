using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;

namespace Replication.Grpc.Doctor;

/// <summary>Forecasts when each node reaches its memory quota and its disk reserve. Pure.</summary>
/// <remarks>The forecast uses the growth of live keys and values. Free space also falls while the log and history grow
/// towards their own limits, which would make every busy node look as if it were filling up.</remarks>
internal static class QuotaRules
{
    private const double NearlyFull = 0.9;

    public static IEnumerable<Finding> Check(Survey before, Survey after, TimeSpan horizon)
    {
        Growth[] growths = [.. after.Groups.Select(group => GrowthOf(before, after, group)).OfType<Growth>()];
        foreach (SurveyedNode node in after.Nodes.Where(node => node.State == NodeState.Reported))
        {
            Growth[] hosted = Array.FindAll(growths, growth => Survey.MembersOf(growth.Group).Any(
                member => member.NodeId == node.Id && member.Role != Member.Types.Role.Witness));
            if (Memory(node.Report!, hosted, horizon) is { } memory)
            {
                yield return memory with { Nodes = [node.Id] };
            }

            if (node.Report!.HasDiskAvailableBytes && Disk(node.Report, hosted, horizon) is { } disk)
            {
                yield return disk with { Nodes = [node.Id] };
            }
        }
    }

    // Measured where the group is newest, within one term: a replica that catches up grows faster than the data does.
    private static Growth? GrowthOf(Survey before, Survey after, GroupReport group)
    {
        SurveyedNode? now = after.Nodes.FirstOrDefault(node => ReferenceEquals(node.Group(group.Status.Group), group));
        if (now is null
            || before.Find(now.Id) is not { State: NodeState.Reported } then
            || then.Group(group.Status.Group) is not { } earlier || earlier.IsSeeding
            || earlier.Status.Term != group.Status.Term)
        {
            return null;
        }

        double seconds = (now.ReceivedAt - then.ReceivedAt).TotalSeconds;
        bool hasRestarted = now.Report!.UptimeMs - then.Report!.UptimeMs < seconds * 1000 / 2;
        return hasRestarted || seconds <= 0
            ? null
            : new(
                group, (group.IndexBytes - earlier.IndexBytes) / seconds,
                (group.GrownBytes - earlier.GrownBytes) / seconds);
    }

    private static Finding? Memory(NodeReport node, Growth[] hosted, TimeSpan horizon)
    {
        long room = node.MaxIndexBytes - node.IndexBytes;
        string? forecast = Forecast(room, hosted, growth => growth.IndexPerSecond, horizon);
        return forecast is null && node.IndexBytes < NearlyFull * node.MaxIndexBytes ? null : new(
            FindingKind.MemoryQuota, room <= 0 ? Severity.Critical : Severity.Warning,
            $"Keys take {Amounts.Bytes(node.IndexBytes)} of the {Amounts.Bytes(node.MaxIndexBytes)} quota of node "
                + $"{node.NodeId}.{forecast}",
            "Delete keys or trim logs, or raise --memory-limit-bytes on that node. The quota is a third of it. "
                + "Only custom engines have this quota.")
        { Stops = [node.NodeId], Meanwhile = "Delete keys or trim logs." };
    }

    private static Finding? Disk(NodeReport node, Growth[] hosted, TimeSpan horizon)
    {
        long room = node.DiskAvailableBytes - node.DiskReserveBytes;
        string? forecast = Forecast(room, hosted, growth => growth.DataPerSecond, horizon);
        return forecast is null && room >= node.DiskReserveBytes ? null : new(
            FindingKind.DiskQuota, room <= 0 ? Severity.Critical : Severity.Warning,
            $"Node {node.NodeId} has {Amounts.Bytes(node.DiskAvailableBytes)} of disk space available, and a reserve "
                + $"of {Amounts.Bytes(node.DiskReserveBytes)}.{forecast}",
            "Enlarge the volume, or delete keys, trim logs and run 'replication compact REVISION'.");
    }

    private static string? Forecast(long room, Growth[] hosted, Func<Growth, double> rateOf, TimeSpan horizon)
    {
        double rate = hosted.Sum(rateOf);
        return room <= 0 ? " It rejects writes that add to it."
            : rate * horizon.TotalSeconds < room ? null
            : $" At {Amounts.Bytes(rate)}/s it rejects writes in {Amounts.Of(TimeSpan.FromSeconds(room / rate))}. "
                + $"'{hosted.MaxBy(rateOf)!.Group.Status.Group}' grows fastest.";
    }

    private sealed record Growth(GroupReport Group, double IndexPerSecond, double DataPerSecond);
}
