using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Grpc.Doctor;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cli.Output;

/// <summary>Prints nodes, placed groups and moves.</summary>
internal static class PlacementText
{
    public const string NothingPlaced =
        "Every store is on every node. To let one move, run 'replication store update NAME --replicas N'.";

    public static void WriteNodes(ClusterPlacement placement, bool isJson)
    {
        if (isJson)
        {
            placement.Nodes.Select(JsonOf).ToList().ForEach(ReportLine.Write);
            return;
        }

        Terminal.WriteTable(
            ["Node", "Address", "Region", "Role", "State", "Reachable", "Replicas"],
            placement.Nodes.Select(node => new[]
            {
                $"{node.Id}", AddressOf(node), node.Member.Region is "" ? "-" : node.Member.Region, NameOf(node.Role),
                StateOf(node), node.IsReachable ? "yes" : "no", $"{node.Replicas}",
            }));
    }

    public static void WritePlan(RebalancePlan plan, bool isJson)
    {
        if (isJson)
        {
            ReportLine.Write(new()
            {
                ["moves"] = JsonOf(plan.Moves),
                ["blocked"] = JsonOf(plan.Blocked),
                ["withoutRoom"] = JsonOf(plan.WithoutRoom),
            });
            return;
        }

        WriteMoves(("planned", plan.Moves), ("blocked", plan.Blocked), ("left out", plan.WithoutRoom));
        long bytes = plan.Moves.Sum(move => move.Bytes);
        Console.WriteLine(
            $"Planned moves: {plan.Moves.Count}. Nothing was changed."
            + (bytes > 0 ? $" They would copy {Amounts.Bytes(bytes)}." : ""));
    }

    public static void WritePlacement(ClusterPlacement placement, bool isJson)
    {
        if (isJson)
        {
            ReportLine.Write(new()
            {
                ["current"] = placement.IsCurrent,
                ["rebalancing"] = placement.IsRebalancing,
                ["nodes"] = placement.Nodes.ToJsonArray(JsonOf),
                ["groups"] = placement.Groups.ToJsonArray(group => new JsonObject
                {
                    ["group"] = group.Group,
                    ["store"] = group.Store,
                    ["replicas"] = group.Replicas,
                    ["nodes"] = group.Nodes.Select(node => node.Value).ToJsonArray(),
                }),
                ["moves"] = JsonOf(placement.Moves),
                ["pending"] = JsonOf(placement.Pending),
                ["blocked"] = JsonOf(placement.Blocked),
                ["remainingBytes"] = placement.RemainingBytes,
                ["secondsLeft"] = placement.EstimatedTimeLeft?.TotalSeconds,
            });
        }
        else if (placement.Groups.Count == 0)
        {
            Console.WriteLine(NothingPlaced);
        }
        else
        {
            Terminal.WriteTable(
                ["Group", "Nodes"],
                placement.Groups.Select(
                    group => new[] { group.Group, group.Nodes.Count > 0 ? string.Join(',', group.Nodes) : "-" }));
            Console.WriteLine();
            WriteMoves(("running", placement.Moves), ("waiting", placement.Pending), ("blocked", placement.Blocked));
            if (placement.RemainingBytes > 0)
            {
                Console.WriteLine($"{RemainderOf(placement)}.");
            }

            Console.WriteLine(placement.IsRebalancing ? "A rebalance is running." : "No rebalance is running.");
        }
    }

    /// <summary>Describes the moves since a number of them had completed.</summary>
    public static string ProgressOf(ClusterPlacement now, long before) =>
        $"Moves: {now.CompletedMoves - before} done, {now.Moves.Count} running, {now.Pending.Count} waiting"
        + (now.Blocked.Count > 0 ? $", {now.Blocked.Count} blocked" : "")
        + (now.RemainingBytes > 0 ? $"; {RemainderOf(now)}" : "");

    public static JsonObject JsonOf(ClusterNode node) => new()
    {
        ["node"] = node.Id.Value,
        ["address"] = AddressOf(node),
        ["region"] = node.Member.Region,
        ["priority"] = node.Member.Priority,
        ["role"] = NameOf(node.Role),
        ["state"] = StateOf(node),
        ["reachable"] = node.IsReachable,
        ["diskFull"] = node.IsDiskFull,
        ["replicas"] = node.Replicas,
    };

    public static JsonArray JsonOf(IEnumerable<MoveInfo> moves) => moves.ToJsonArray(move => new JsonObject
    {
        ["group"] = move.Group,
        ["from"] = IdOf(move.From),
        ["to"] = IdOf(move.To),
        ["reason"] = NameOf(move.Reason),
        ["obstacle"] = move.Obstacle,
        ["bytes"] = move.Bytes,
        ["copiedBytes"] = move.CopiedBytes,
        ["secondsLeft"] = move.EstimatedTimeLeft?.TotalSeconds,
    });

    private static void WriteMoves(params (string State, IReadOnlyList<MoveInfo> Moves)[] lists)
    {
        if (lists.Any(list => list.Moves.Count > 0))
        {
            Terminal.WriteTable(
                ["Group", "From", "To", "Reason", "Data", "State"],
                lists.SelectMany(list => list.Moves, (list, move) => new[]
                {
                    move.Group, move.From.IsNone ? "-" : $"{move.From}", move.To.IsNone ? "-" : $"{move.To}",
                    NameOf(move.Reason), DataOf(move),
                    move.Obstacle is null ? list.State : $"{list.State}: {move.Obstacle}",
                }));
        }
    }

    private static string DataOf(MoveInfo move) => move.Bytes == 0 ? "-"
        : move.CopiedBytes == 0 ? Amounts.Bytes(move.Bytes)
        : $"{Amounts.Bytes(move.CopiedBytes)} of {Amounts.Bytes(move.Bytes)}{EstimateOf(move.EstimatedTimeLeft)}";

    private static string RemainderOf(ClusterPlacement placement) =>
        $"{Amounts.Bytes(placement.RemainingBytes)} to copy{EstimateOf(placement.EstimatedTimeLeft)}";

    private static string EstimateOf(TimeSpan? left) => left switch
    {
        null => "",
        { TotalMinutes: < 2 } time => $", about {(long)time.TotalSeconds} s left",
        { TotalHours: < 3 } time => $", about {(long)time.TotalMinutes} min left",
        { } time => $", about {(long)time.TotalHours} h left",
    };

    private static int? IdOf(NodeId node) => node.IsNone ? null : node.Value;

    private static string AddressOf(ClusterNode node) => node.Member.Address.OriginalString.TrimEnd('/');

    private static string StateOf(ClusterNode node) =>
        !node.IsDraining ? "active" : node.Replicas > 0 ? "draining" : "drained";

    private static string NameOf(Enum value) => JsonNamingPolicy.KebabCaseLower.ConvertName($"{value}");
}
