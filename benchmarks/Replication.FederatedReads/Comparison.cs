using System.Diagnostics;
using System.Runtime;
using Npgsql;

namespace Replication.FederatedReads;

/// <summary>Loads Npgsql and the reader in alternating passes, and prints a row for each load.</summary>
internal sealed class Comparison(OrderTable table, int passes)
{
    private static readonly TimeSpan MinPass = TimeSpan.FromMilliseconds(150);

    public static void PrintHeading() => Console.WriteLine("""
        Ratios are the reader's cost of a row over Npgsql's. Targets: 1.15 for a get, 1 / 0.7 = 1.43 for a scan.

        | Key | Load | Npgsql, rows/s | Reader, rows/s | Time ratio | Quartiles | CPU ratio | The same, to tuned |
        | --- | --- | ---: | ---: | ---: | ---: | ---: | ---: |
        """);

    public async Task RunAsync()
    {
        await CompareAsync("Gets, 1 caller", table.GetAsync, 1, table.Tuned);
        await CompareAsync("Gets, 16 callers", table.GetAsync, 16, table.Tuned);
        await CompareAsync($"Scan, {table.Bytes / table.Count} bytes a row", table.ScanAsync, 1);
    }

    private static double Median(IEnumerable<double> values) => Quartile(values, 2);

    private static double Quartile(IEnumerable<double> values, int quarters)
    {
        double[] sorted = [.. values.Order()];
        return sorted[sorted.Length * quarters / 4];
    }

    private async Task CompareAsync(
        string load, Func<NpgsqlDataSource?, Task<int>> read, int callers, params NpgsqlDataSource[] more)
    {
        NpgsqlDataSource?[] ways = [null, table.Direct, .. more];

        // The warm-up lasts until the compiler is nearly idle for three rounds.
        for (int round = 0, quiet = 0; quiet < 3 && round < 100; round++)
        {
            long compiled = JitInfo.GetCompiledMethodCount();
            await RoundAsync(0);
            quiet = JitInfo.GetCompiledMethodCount() - compiled < 10 ? quiet + 1 : 0;
        }

        List<Cost[]> rounds = [];
        while (rounds.Count < passes)
        {
            rounds.Add(await RoundAsync(rounds.Count));
        }

        double[] times = [.. rounds.Select(round => round[0].Time / round[1].Time)];
        Console.WriteLine($"| {table.Type} | {load} | {Rate(1):n0} | {Rate(0):n0} | {Median(times):f2} | "
            + $"{Quartile(times, 1):f2} to {Quartile(times, 3):f2} | {Cpu(1)} | {(more is [] ? "" : Cpu(2))} |");

        double Rate(int way) => 1 / Median(rounds.Select(round => round[way].Time));

        string Cpu(int way) => $"{Median(rounds.Select(round => round[0].Cpu / round[way].Cpu)):f2}";

        async Task<Cost[]> RoundAsync(int first)
        {
            var costs = new Cost[ways.Length];
            foreach (int way in Enumerable.Range(first, ways.Length).Select(i => i % ways.Length))
            {
                costs[way] = await PassAsync(() => read(ways[way]), callers);
            }

            return costs;
        }
    }

    private async Task<Cost> PassAsync(Func<Task<int>> read, int callers)
    {
        TimeSpan cpu = await table.CpuTimeAsync();
        long start = Stopwatch.GetTimestamp();
        long rows = (await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(RepeatAsync)))).Sum();
        TimeSpan time = Stopwatch.GetElapsedTime(start);
        return new(time.TotalSeconds / rows, (await table.CpuTimeAsync() - cpu).TotalSeconds / rows);

        async Task<long> RepeatAsync()
        {
            long count = 0;
            while (count == 0 || Stopwatch.GetElapsedTime(start) < MinPass)
            {
                count += await read();
            }

            return count;
        }
    }

    /// <summary>Seconds per row.</summary>
    private readonly record struct Cost(double Time, double Cpu);
}
