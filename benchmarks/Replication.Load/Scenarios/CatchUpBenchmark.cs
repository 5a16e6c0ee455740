using System.CommandLine;
using System.Diagnostics;
using System.Text;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Scenarios;

/// <summary>The command <c>catch-up</c>: how long a new learner takes to receive a store while clients write.</summary>
internal static class CatchUpBenchmark
{
    private const int ValueBytes = 1000;
    private const int Writers = 16;

    // etcd sends a snapshot only after 100,000 log entries.
    private const int BatchSize = 8;

    public static Command Define()
    {
        Command command = Scenario.Define("catch-up", "Measures a new member's catch-up under load.", MeasureAsync);
        command.Add(Symbols.Number("--keys", $"Keys with values of {ValueBytes} bytes.", 1, 10_000_000, 1_000_000));
        return command;
    }

    private static async Task MeasureAsync(ParseResult line, string[] systems)
    {
        Console.WriteLine("| System | Time | Puts/s before | Puts/s meanwhile | Share | Term changes |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: |");
        foreach (string name in systems)
        {
            await Scenario.WithClusterAsync(name, system => MeasureAsync(system, line.GetValue<int>("--keys")));
        }
    }

    private static async Task MeasureAsync(IElectedSystem system, int keys)
    {
        await Console.Error.WriteLineAsync($"{system.Name}: storing {keys:N0} keys");
        await Scenario.FillAsync(system, "stored", keys, ValueBytes, BatchSize);
        using IClients clients = await system.ConnectAsync(new Workload(StoreCall.Put, new(Writers, 0), 256));
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(10));
        await WriteDuringAsync(clients, Task.Delay(TimeSpan.FromSeconds(10)));
        (_, double before) = await WriteDuringAsync(clients, Task.Delay(TimeSpan.FromSeconds(5)));
        await Console.Error.WriteLineAsync($"{system.Name}: adding a learner");
        long term = await system.TermAsync();
        (double seconds, double during) = await WriteDuringAsync(clients, system.AddLearnerAsync(limit.Token));
        Console.WriteLine(
            $"| {system.Name} | {seconds:N1} s | {before:N0} | {during:N0} | {100 * during / before:N0}% "
            + $"| {await system.TermAsync() - term} |");
    }

    private static async Task<(double Seconds, double Rate)> WriteDuringAsync(IClients clients, Task action)
    {
        Stopwatch clock = Stopwatch.StartNew();
        int[] puts = await Task.WhenAll(Enumerable.Range(0, Writers).Select(async writer =>
        {
            int count = 0;
            byte[] value = LoadKeys.RandomValue(256);
            while (!action.IsCompleted)
            {
                byte[] key = Encoding.ASCII.GetBytes($"key{Random.Shared.Next(100_000):d8}");
                count += await clients.PutAsync(writer, key, value) ? 1 : 0;
            }

            return count;
        }));
        await action;
        return (clock.Elapsed.TotalSeconds, puts.Sum() / clock.Elapsed.TotalSeconds);
    }
}
