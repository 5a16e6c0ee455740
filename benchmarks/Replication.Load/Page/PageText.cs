using Replication.Load.Parts;
using Replication.Load.Standby;
using static Replication.Load.Page.PageBlocks;

namespace Replication.Load.Page;

/// <summary>Fills the marked blocks of the performance page, and leaves its prose alone.</summary>
internal static class PageText
{
    private const string Missing = "not measured";

    public static string Render(string page, PageResults results) => Fill(page, block => Generate(block, results));

    public static string Targets(PageResults results) =>
        Table("Figure | Ratio | Target | Result", RatioTargets(results).Concat(RpoTargets(results)))
        + CpuCost.Table([.. CpuCost.Puts, .. CpuCost.Streams, .. CpuCost.LargeRecords], results, showsBaseline: true);

    private static IEnumerable<string> RpoTargets(PageResults results) =>
        from data in CopiedData.All
        let rpo = results[$"{data.Name}/rpo/replication"]
        where !double.IsNaN(rpo)
        select $"{data.Label}: highest RPO | {rpo:N2} s | below 2 s | {(rpo < 2 ? "met" : "MISSED")}";

    private static IEnumerable<string> RatioTargets(PageResults results) =>
        from row in Comparison.Etcd.Concat([.. Comparison.Variants, .. Comparison.Streams, .. Comparison.Embedded])
            .Concat([.. Comparison.Watchers, .. Comparison.Encryption, .. Comparison.EtcdApi, .. Comparison.Lists])
            .Concat([.. Comparison.Standby, .. Comparison.LargeRecords])
            .Concat(Comparison.Distant.Concat(Comparison.Progress)
                .Select(row => row with { Label = $"{row.Label}, against the last release" }))
        let ratios = row.Ratios(results)
        where ratios is not []
        let ratio = PageResults.Median(ratios)
        select $"{row.Label} | {ratio:N2} ({ratios.Min():N2} to {ratios.Max():N2}) | "
            + (row.Target == 0 ? "|" : $"{row.Target} | {(ratio >= row.Target ? "met" : "MISSED")}");

    private static string? Generate(string block, PageResults results) => block switch
    {
        "source" => results.Parts.Count == 0 ? "No results are stored." : Source(results),
        "latency" => results.Parts.ContainsKey(block) ? Latency(results) : Missing,
        "distant" => Table(
            "From 60 ms away | Replication", Comparison.Distant.Select(row => $"{row.Label} | {Whole(row, results)}")),
        "standby" => Standby(results),
        "etcd" => Compare("Workload | Replication | etcd", Comparison.Etcd, results)
            + Chart(results, "puts", "Throughput against p99 latency", Charts.LatencyFile),
        "etcd-api" => Compare("Workload | Replication | etcd", Comparison.EtcdApi, results) + "\n\n"
            + Compare("Replication, keys/s | 1,000,000 keys | 100,000 keys", Comparison.Lists, results),
        "variants" => Compare("Puts/s, 256 clients | With | Without", Comparison.Variants, results),
        "watchers" => Compare("CPU per put on all nodes, µs | With | Without", Comparison.Watchers, results),
        "encryption" => Compare("256 clients | With | Without", Comparison.Encryption, results),
        "streams" => Compare("Workload | Replication | Other", Comparison.Streams, results)
            + CpuCost.Table([.. CpuCost.Streams, .. CpuCost.Puts], results) + ImportMemory(results),
        "large-records" => Compare("Workload | Replication | Other", Comparison.LargeRecords, results)
            + CpuCost.Table(CpuCost.LargeRecords, results) + $"\n\n{WrittenBytes(results)}",
        "embedded" => Compare("Workload | Replication | dotNext", Comparison.Embedded, results),
        "size" => Sizes(results) + Chart(results, "size", "Cost against data size", Charts.SizeFile),
        "scale-out" => results.Parts.ContainsKey(block) ? ScaleOut(results) : Missing,

        // The command of this name writes it.
        "services" => null,
        _ => throw new FormatException($"The performance page has the unknown block '{block}'."),
    };

    private static string Source(PageResults results)
    {
        ILookup<string, string> sources = results.Parts.ToLookup(part => part.Value.Source, part => part.Key);
        string[] versions = [.. results.Parts.Values.SelectMany(part => part.Versions).Distinct()];
        return string.Concat(sources.Select(parts =>
                $"- Measured at {parts.Key}{(sources.Count > 1 ? $" ({string.Join(", ", parts)})" : "")}.\n"))
            + (versions is [] ? "" : $"- Compared with {string.Join(", ", versions)}.\n")
            + $"- A flush took {results["flush-ms"]:N2} ms. Failed calls, which no rate includes: "
            + $"{results.Samples("failed").Sum():N0}.";
    }

    private static string Compare(string header, Comparison[] rows, PageResults results) => Table(
        $"{header} | Speed ratio | Range",
        rows.Select(row => row.Ratios(results) is [_, ..] ratios
            ? $"{row.Label} | {results[row.Figure]:N0} | {results[row.Other]:N0} | {PageResults.Median(ratios):N2} "
                + $"| {ratios.Min():N2} to {ratios.Max():N2}"
            : $"{row.Label} | {Missing} | | |"));

    private static string Whole(Comparison row, PageResults results) =>
        results.Samples(row.Figure) is [] ? Missing : $"{results[row.Figure]:N0}";

    private static string Standby(PageResults results)
    {
        return Table(
            "Data | Writes/s | Backlog/s | Of the writes | First copy/s | Of the backlog | Highest RPO, s",
            CopiedData.All.Select(data => $"{data.Label} | {Row(data.Name)}"));

        string Row(string part)
        {
            string[] figures = [Figure("writes"), Figure("backlog"), Figure("copy")];
            return !results.Parts.ContainsKey(part) ? $"{Missing} | | | | |"
                : $"{results[figures[0]]:N0} | {Cells(1)} | {Cells(2)} | {results[Figure("rpo")]:N2}";

            string Figure(string name) => $"{part}/{name}/replication";

            string Cells(int at) =>
                $"{results[figures[at]]:N0} | {PageResults.Median(results.Ratios(figures[at], figures[at - 1])):N2}";
        }
    }

    private static string Latency(PageResults results)
    {
        return Table("Nodes, injected round trip | Call | Replication | etcd",
            from distance in LatencyPart.Distances
            from load in LatencyPart.Loads
            let figure = $"{distance.Name}-{load.Name}"
            select $"{(load == LatencyPart.Loads[0] ? $"{distance.Label}, {distance.RoundTrip} ms" : "")} "
                + $"| {load.Label} | {Cell(figure + "/replication")} | {Cell(figure + "/etcd")}");

        string Cell(string figure) => $"{results[figure + "/p50"]:N1} ({results[figure + "/p99"]:N1})";
    }

    private static string Sizes(PageResults results) => Table(
        "Keys | CPU per put, µs | CPU per get, µs | Peak memory, MiB | Disk, MiB",
        results.Samples("keys").Select(keys =>
            $"{keys:N0} | {results[$"{keys}/put/cpu"]:N0} | {results[$"{keys}/get/cpu"]:N0} "
                + $"| {results[$"{keys}/memory"]:N0} | {results[$"{keys}/disk"]:N0}")
            .DefaultIfEmpty($"{Missing} | | | |"));

    private static string ScaleOut(PageResults results)
    {
        string[] rows =
            [Row("Store files, MiB", "data"), Row("With the write-ahead log", "disk"), Row("CPU per call, µs", "cpu")];
        return Table("Per node | Mean of three | Mean of six | Highest of six | Highest, relative", rows)
            + $"\n\nThe {results["scale/moves"]:N0} moves took {results["scale/seconds"]:N0} s. A partition's longest "
            + $"write pause was {Pause("pause")}. Without moves it was {Pause("pause-still")}.";

        string Row(string label, string figure)
        {
            double three = results.Samples($"scale/{figure}-3").Average();
            double[] six = [.. results.Samples($"scale/{figure}-6")];
            return $"{label} | {three:N0} | {six.Average():N0} | {six.Max():N0} | {100 * six.Max() / three:N0}%";
        }

        string Pause(string figure) => $"{results[$"scale/{figure}"]:N0} ms in the median and "
            + $"{results.Samples($"scale/{figure}").Max():N0} ms at most";
    }

    private static string WrittenBytes(PageResults results) => Table(
        "Bytes that a node writes per byte appended | Replication",
        LargeRecordsPart.SizesKiB.Select(
            size => $"{size} KiB records | {results[$"large-{size}-written/replication"]:N2}"));

    private static string ImportMemory(PageResults results) => !results.Parts.ContainsKey("import") ? ""
        : $"\n\nThe importing process peaked at {results.Samples("import/memory").Max():N0} MiB for "
            + $"{results["import/records"]:N0} records, and at {results["import/memory-fifth"]:N0} MiB for a fifth.";

    private static string Chart(PageResults results, string part, string title, string file) =>
        results.Parts.ContainsKey(part) ? $"\n\n![{title}](../../benchmarks/results/{file})" : "";
}
