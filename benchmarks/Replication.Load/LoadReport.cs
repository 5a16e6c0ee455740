using System.Globalization;
using System.Text;
using System.Text.Json;
using Replication.Load.Measuring;

namespace Replication.Load;

/// <summary>Everything that was measured, and the medians of it.</summary>
internal sealed record LoadReport
{
    private const string Noisy =
        "; the machine was NOT quiet: compare the systems with each other, not with other runs";

    private static readonly JsonSerializerOptions Json = new() { WriteIndented = true };

    public required string Date { get; init; }

    public required string Commit { get; init; }

    public required string Machine { get; init; }

    public required string Command { get; init; }

    public required double FlushMilliseconds { get; init; }

    public required double LoadAverageBefore { get; init; }

    public double? StealShare { get; init; }

    public required SortedDictionary<string, SystemReport> Systems { get; init; }

    public string ToJson() => JsonSerializer.Serialize(this, Json);

    public string ToMarkdown()
    {
        StringBuilder text = new();
        text.AppendLine(CultureInfo.InvariantCulture, $"# Three nodes under load, {Date}")
            .AppendLine();
        text.AppendLine(CultureInfo.InvariantCulture,
            $"Commit {Commit}; {Machine}; a write of 4 KiB with its flush takes {FlushMilliseconds:f2} ms (median).");
        text.AppendLine(CultureInfo.InvariantCulture,
            $"Load average before the run: {LoadAverageBefore:f1}{(LoadAverageBefore > 0.5 ? Noisy : "")}.");
        if (StealShare is { } share)
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"Steal time during the run: {share:P0} of the processors.");
        }

        text.AppendLine(CultureInfo.InvariantCulture, $"Command: `{Command}`").AppendLine();
        foreach ((string name, SystemReport system) in Systems)
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"- {name}: {system.Description}");
        }

        text.AppendLine();
        text.AppendLine("The systems ran side by side and were loaded in turn, each pass in the other order; medians.");
        text.AppendLine("256: so many clients, each makes one call after the other, alone. 4x64: four connections");
        text.AppendLine("with 64 calls in flight on each. 4x1x64: one in flight on each, a batch of 64 puts, which");
        text.AppendLine("all count. 2000/s: so many calls begin each second, alone, at random moments; 256 at most");
        text.AppendLine("are under way.").AppendLine();
        text.AppendLine(
            "| System | | Clients | Bytes | Calls/s | p50 | p99 | Servers' CPU per call | Leader's | Client's "
                + "| Failed |");
        text.AppendLine("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach ((string name, SystemReport system) in Systems)
        {
            foreach (ThroughputResult r in system.Medians())
            {
                text.AppendLine(
                    CultureInfo.InvariantCulture,
                    $"| {name} | {r.Operation} | {r.Clients} | {r.ValueBytes} | {r.PerSecond:N0} | "
                        + $"{r.P50Milliseconds:f2} ms | {r.P99Milliseconds:f2} ms | {r.ServerMicroseconds:f1} µs | "
                        + $"{r.LeaderMicroseconds:f1} µs | {r.ClientMicroseconds:f1} µs | {r.Failed} |");
            }
        }

        AppendPairs(text);
        text.AppendLine();
        foreach ((string name, SystemReport system) in Systems.Where(s => s.Value.NewTerms is not null))
        {
            text.AppendLine(
                CultureInfo.InvariantCulture, $"New terms of {name} while nobody was killed: {system.NewTerms}.");
            if (system.Stalls > 0)
            {
                text.AppendLine(CultureInfo.InvariantCulture, $"Its executors warned {system.Stalls} times that "
                    + $"they had stood still, the longest time for at least {system.StallMillisecondsMax} ms.");
            }

            if (system is { NewTerms: > 0, ElectionLog.Count: > 0 })
            {
                text.AppendLine().AppendLine("```").AppendJoin('\n', system.ElectionLog).AppendLine("\n```");
            }
        }

        AppendFailovers(text);
        return text.ToString();
    }

    private void AppendFailovers(StringBuilder text)
    {
        if (Systems.Values.All(system => system.Failovers.Count == 0))
        {
            return;
        }

        text.AppendLine();
        text.AppendLine("From SIGKILL of the leader to the next acknowledged write, a probe every 50 ms; and the");
        text.AppendLine("longest that a put of the clients who go on meanwhile went without an answer:").AppendLine();
        text.AppendLine("| System | Kills | Median | Shortest | Longest | Longest put |");
        text.AppendLine("| --- | ---: | ---: | ---: | ---: | ---: |");
        foreach ((string name, SystemReport system) in Systems.Where(s => s.Value.Failovers.Count > 0))
        {
            double[] times = [.. system.Failovers.Select(failover => failover.OutageMilliseconds)];
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {name} | {times.Length} | {SystemReport.Median(times):N0} ms | {times.Min():N0} ms | "
                    + $"{times.Max():N0} ms | {system.Failovers.Max(f => f.LongestPutMilliseconds):N0} ms |");
        }
    }

    // A pass loads the systems one right after the other: its ratio is freer of the machine's drift than two medians.
    private void AppendPairs(StringBuilder text)
    {
        PassRatios[] ratios = [.. PassRatios.Of(Systems)];
        if (ratios.Length == 0)
        {
            return;
        }

        text.AppendLine();
        text.AppendLine("Calls/s, one system's by the other's in the same pass; and p50 and p99 by the other's p50:")
            .AppendLine();
        text.AppendLine("| Systems | | Clients | Bytes | Median | Lowest | Highest | Passes ahead | p50 | p99 |");
        text.AppendLine("| --- | --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (PassRatios r in ratios)
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"| {r.System} / {r.Other} | {r.Operation} | {r.Clients} | {r.ValueBytes} | {r.Median:f2} | "
                    + $"{r.Sorted[0]:f2} | {r.Sorted[^1]:f2} | {r.Ahead} of {r.Sorted.Length} | {r.P50:f2} | "
                    + $"{r.P99:f2} |");
        }
    }
}

/// <summary>What was measured of one system, in every pass.</summary>
internal sealed class SystemReport
{
    public string Description { get; set; } = "";

    public List<ThroughputResult> Throughput { get; } = [];

    /// <summary>Gets or sets how many terms began while the system was loaded and nobody was killed, one at least for
    /// each election; null if it knows none.</summary>
    public long? NewTerms { get; set; }

    /// <summary>Gets or sets what its nodes had logged of elections and of trouble by then, since their
    /// start.</summary>
    public IReadOnlyList<string> ElectionLog { get; set; } = [];

    /// <summary>Gets or sets how often executors of its nodes had logged by then that they stood still.</summary>
    public int Stalls { get; set; }

    /// <summary>Gets or sets the longest of those stalls.</summary>
    public int StallMillisecondsMax { get; set; }

    public List<FailoverResult> Failovers { get; } = [];

    public IEnumerable<ThroughputResult> Medians() =>
        Throughput.GroupBy(r => (r.Operation, r.Clients, r.ValueBytes)).Select(g => g.First() with
        {
            PerSecond = Median(g.Select(r => r.PerSecond)),
            P50Milliseconds = Median(g.Select(r => r.P50Milliseconds)),
            P99Milliseconds = Median(g.Select(r => r.P99Milliseconds)),
            MaxMilliseconds = g.Max(r => r.MaxMilliseconds),
            ServerMicroseconds = Median(g.Select(r => r.ServerMicroseconds)),
            LeaderMicroseconds = Median(g.Select(r => r.LeaderMicroseconds)),
            ClientMicroseconds = Median(g.Select(r => r.ClientMicroseconds)),
            Failed = g.Sum(r => r.Failed),
        });

    public static double Median(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        int middle = sorted.Length / 2;
        return sorted.Length % 2 == 1 ? sorted[middle] : (sorted[middle - 1] + sorted[middle]) / 2;
    }
}
