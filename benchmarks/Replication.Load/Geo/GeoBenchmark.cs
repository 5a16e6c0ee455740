using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.Errors;
using Replication.Tooling;

namespace Replication.Load.Geo;

/// <summary>The command <c>geo</c>: prints each figure of links and stretched groups beside its target.</summary>
internal static class GeoBenchmark
{
    public static readonly TimeSpan RoundTrip = TimeSpan.FromMilliseconds(80);

    public static Command Define()
    {
        Command command = new("geo", "Measures a link beside etcdctl make-mirror, and a stretched group.")
        {
            Symbols.Choice("--part", "What to measure.", ["all", "link", "stretched"], "all"),
            Symbols.Number("--passes", "Repetitions of each measurement.", 1, 100, 3),
            Symbols.Number("--changes", "Changes in each backlog that the link ships.", 20_000, 2_000_000, 200_000),
            Symbols.Number("--seconds", "Length of each timed load.", 1, 60, 4),
        };
        command.SetAction(line => RunAsync(line));
        return command;
    }

    public static void Print(string measurement, string result, string target = "", bool? isMet = null) =>
        Console.WriteLine($"| {measurement} | {result} | {target} | {(isMet is { } met ? met ? "yes" : "no" : "")} |");

    /// <summary>Formats the median and the range.</summary>
    public static string Spread(List<double> values, string unit) =>
        $"{SystemReport.Median(values):N0}{unit} ({values.Min():N0} to {values.Max():N0})";

    private static async Task<int> RunAsync(ParseResult line)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        string part = line.GetRequiredValue<string>("--part");
        int passes = line.GetValue<int>("--passes");
        TimeSpan duration = TimeSpan.FromSeconds(line.GetValue<int>("--seconds"));
        using TemporaryDirectory directory = new("replication-geo");
        StealTime before = StealTime.Read();
        Console.WriteLine("| Measurement | Result | Target | Met |\n| --- | --- | --- | --- |");
        try
        {
            if (part != "stretched")
            {
                double mirrorRate = await EtcdMirror.MeasureAsync(directory.Path, passes);
                await using LinkedClusters clusters = new();
                await clusters.StartAsync(directory.Path);
                LinkMeasurements link = new(clusters, passes);
                await link.ShippingAsync(line.GetValue<int>("--changes"), mirrorRate);
                await link.LagAsync(duration);
                await LocalReads.MeasureAsync("standby", clusters.Standby, clusters.Primary);
                await link.SwitchoverAsync();
            }

            if (part != "link")
            {
                await StretchedGroup.MeasureAsync(directory.Path, passes);
            }

            Print("Steal time", $"{StealTime.Read().ShareSince(before):P1}");
            return 0;
        }
        catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException
            or Win32Exception or ReplicationException)
        {
            directory.Keep = true;
            await Console.Error.WriteLineAsync($"A system could not be run: {e.Message} Logs: {directory.Path}");
            return 3;
        }
    }
}
