using System.CommandLine;
using System.Diagnostics;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Scenarios;

/// <summary>The command <c>cold-start</c>: the put rate of a new cluster in its fifth second.</summary>
internal static class ColdStartBenchmark
{
    private static readonly TimeSpan WindowStart = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ClientWarmUp = TimeSpan.FromSeconds(8);

    public static Command Define()
    {
        Command command = Scenario.Define("cold-start", "Measures puts in the fifth second after start.", MeasureAsync);
        command.Add(Symbols.Number("--passes", "New clusters of each system.", 1, 100, 5));
        return command;
    }

    private static async Task MeasureAsync(ParseResult line, string[] systems)
    {
        // Only the servers are meant to be cold.
        foreach (string name in (string[])[systems[0], systems[^1]])
        {
            await Scenario.WithClusterAsync(name, system => LoadOf(system).WarmUpAsync(ClientWarmUp));
        }

        List<(string System, double Ready, double Rate)> results = [];
        for (int pass = 0; pass < line.GetValue<int>("--passes"); pass++)
        {
            foreach (string name in systems)
            {
                await Scenario.WithClusterAsync(name, async system =>
                {
                    TimeSpan ready = AgeOf(system);
                    ThroughputResult result = await LoadOf(system).RunAsync(
                        pass, ready < WindowStart ? WindowStart - ready : TimeSpan.Zero, Window);
                    results.Add((system.Name, ready.TotalSeconds, result.PerSecond));
                });
            }
        }

        double last = SystemReport.Median([.. results.Where(r => r.System == results[^1].System).Select(r => r.Rate)]);
        Console.WriteLine("| System | Leader after | Puts/s | Range | Ratio |\n| --- | ---: | ---: | ---: | ---: |");
        foreach (var passes in results.GroupBy(result => result.System))
        {
            List<double> rates = [.. passes.Select(result => result.Rate)];
            double rate = SystemReport.Median(rates);
            Console.WriteLine($"| {passes.Key} | {SystemReport.Median([.. passes.Select(r => r.Ready)]):N1} s "
                + $"| {rate:N0} | {rates.Min():N0} to {rates.Max():N0} | {rate / last:N1} |");
        }
    }

    private static ThroughputMeasurement LoadOf(ILoadedSystem system) =>
        new(system, Scenario.Puts, LoadOptions.Parse([]));

    private static TimeSpan AgeOf(IElectedSystem system)
    {
        using Process first = Process.GetProcessById(system.Nodes.First().ProcessId);
        return DateTime.Now - first.StartTime;
    }
}
