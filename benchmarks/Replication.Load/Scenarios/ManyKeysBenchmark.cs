using System.CommandLine;
using System.Diagnostics;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Scenarios;

/// <summary>The command <c>many-keys</c>: speed, memory and restart time of a store with many small keys.</summary>
internal static class ManyKeysBenchmark
{
    private const int ValueBytes = 16;

    public static Command Define()
    {
        Command command = Scenario.Define("many-keys", "Measures a store with many small keys.", MeasureAsync);
        command.Add(Symbols.Number("--keys", "Keys of 11 bytes, with values of 16.", 1000, 100_000_000, 1_000_000));
        return command;
    }

    private static async Task MeasureAsync(ParseResult line, string[] systems)
    {
        Console.WriteLine("| System | Keys | CPU per put | Slowest put | CPU per get | Resident memory | Restart |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (string name in systems)
        {
            await Scenario.WithClusterAsync(name, system => MeasureAsync(system, line.GetValue<int>("--keys")));
        }
    }

    private static async Task MeasureAsync(IElectedSystem system, int keys)
    {
        await Scenario.FillAsync(system, "key", keys, ValueBytes, batchSize: 128);
        LoadOptions options = LoadOptions.Parse(["--put-keys", $"{keys}", "--stored-keys", "0"]);
        ThroughputResult puts = await RunAsync(StoreCall.Put, seconds: 20);
        ThroughputResult gets = await RunAsync(StoreCall.Get, seconds: 5);
        long memory = system.Nodes.Max(node => SoakMeasurement.MemoryMiB(node.ProcessId));
        await (await system.PrepareKillAsync())();
        Stopwatch restart = Stopwatch.StartNew();
        await system.RestoreAsync();
        Console.WriteLine(
            $"| {system.Name} | {keys:N0} | {puts.ServerMicroseconds:N0} µs | {puts.MaxMilliseconds:N0} ms "
            + $"| {gets.ServerMicroseconds:N0} µs | {memory:N0} MiB | {restart.Elapsed.TotalSeconds:N1} s |");

        Task<ThroughputResult> RunAsync(StoreCall call, int seconds) =>
            new ThroughputMeasurement(system, Scenario.Puts with { Operation = call, ValueBytes = ValueBytes }, options)
                .RunAsync(0, TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(seconds));
    }
}
