using Replication.Load.Parts;
using Replication.Load.Streams;

namespace Replication.Load.Page;

/// <summary>The CPU time that a load takes for each byte of its values.</summary>
/// <param name="Figure">The name of the rate, without the system.</param>
/// <param name="UnitBytes">The bytes in one unit of that rate.</param>
internal sealed record CpuCost(string Label, string Figure, double UnitBytes)
{
    private static readonly Dictionary<string, string> Systems = new()
    {
        ["replication"] = "Replication",
        ["baseline"] = $"Release {PageCommand.Baseline}",
        ["jetstream"] = "JetStream",
        ["valkey"] = "Valkey",
        ["etcd"] = "etcd",
        ["files"] = "Plain files",
    };

    public static CpuCost[] Puts { get; } = [new("Pipelined puts", "pipelined", StoreParts.Puts.ValueBytes)];

    public static CpuCost[] Streams { get; } = [new("256-byte appends", "append", EventStream.RecordBytes)];

    public static CpuCost[] LargeRecords { get; } =
    [
        .. from medium in LargeRecordsPart.Media
           from size in LargeRecordsPart.SizesKiB
           select new CpuCost($"{size} KiB records{medium.Label}", $"{medium.Figure}-{size}", 1e6),
    ];

    /// <summary>Tabulates the measured costs after a blank line, with a column for each system; empty if there are
    /// none.</summary>
    public static string Table(IEnumerable<CpuCost> costs, PageResults results, bool showsBaseline = false)
    {
        CpuCost[] rows = [.. costs.Where(cost => cost.IsMeasured("replication", results))];
        string[] systems = [.. Systems.Keys.Where(system =>
            (showsBaseline || system != "baseline") && rows.Any(cost => cost.IsMeasured(system, results)))];
        return rows is [] ? "" : "\n\n" + PageBlocks.Table(
            string.Join(" | ", ["CPU time per byte, ns: all servers + client", .. systems.Select(key => Systems[key])]),
            rows.Select(cost => string.Join(" | ", [cost.Label, .. systems.Select(key => cost.Cell(key, results))])));
    }

    private bool IsMeasured(string system, PageResults results) => results.Samples($"{Figure}/{system}/cpu") is not [];

    private string Cell(string system, PageResults results)
    {
        double servers = 1000 * results[$"{Figure}/{system}/cpu"] / UnitBytes;
        double client = 1000 * results[$"{Figure}/{system}/client-cpu"] / UnitBytes;
        return !IsMeasured(system, results) ? "" : system == "files" ? $"{client:N1}" : $"{servers:N1} + {client:N1}";
    }
}
