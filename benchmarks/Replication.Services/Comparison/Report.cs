using Replication.Load.Page;

namespace Replication.Services.Comparison;

/// <summary>The tables of the comparison. A rate or ratio is the median of the passes, and latencies cover all their
/// calls.</summary>
internal sealed class Report
{
    private const double FarTargetMilliseconds = 75;

    private readonly List<string> _calls = [], _consumers = [], _queues = [], _targets = [];
    private (double Rate, double MiB)? _emptyQueue;

    public string Tables => Join(
        ("Work | Callers | Replication/s | PostgreSQL/s | Ratio | Range | Replication, ms | PostgreSQL, ms | Failures",
            _calls),
        ("One consumer with an inbox | Events/s | Adds/s of 64 writers | Ratio | Range | Done after the writers, ms "
            + "| Events left | Failures", _consumers),
        ("Delayed messages | Messages/s | Live heap of a process with handlers, MiB", _queues));

    public string Targets => Join(("Line | Figure | Target | Result", _targets));

    /// <param name="theirs">Empty if PostgreSQL was left out.</param>
    /// <returns>The row.</returns>
    public string Add(Line line, IReadOnlyList<Pass> ours, IReadOnlyList<Pass> theirs)
    {
        double[] ratios = [.. ours.Zip(theirs, (our, their) => our.Rate / their.Rate)];
        _calls.Add($"{line.Label} | {line.Callers} | {Rate(ours)} | {Rate(theirs)} | {Ratio(ratios)} "
            + $"| {Latency(ours)} | {Latency(theirs)} | {ours.Concat(theirs).Sum(pass => pass.Failed)}");
        AddRatioTarget(line, ratios);
        if (line is { Work: Work.Queue, RowsPerFetch: 1 })
        {
            AddQueue(line, ours);
        }
        else if (line.IsFar)
        {
            AddTimeTarget($"{line.Name}, median", Quantile(ours, 0.5), FarTargetMilliseconds);
        }
        else if (line is { Accounts: > 0 and <= 10 } && theirs.Count > 0)
        {
            AddTimeTarget($"{line.Name}, p99", Quantile(ours, 0.99), Quantile(theirs, 0.99));
        }

        return _calls[^1];
    }

    /// <returns>The row.</returns>
    public string Add(Line line, IReadOnlyList<ConsumerPass> passes)
    {
        double[] ratios = [.. passes.Select(pass => pass.Rate / pass.Writers.Rate)];
        _consumers.Add($"{line.Label} | {Run.Median(passes.Select(pass => pass.Rate)):N0} "
            + $"| {Rate([.. passes.Select(pass => pass.Writers)])} | {Ratio(ratios)} "
            + $"| {Run.Median(passes.Select(pass => pass.Lag.TotalMilliseconds)):N0} | {passes[^1].Left:N0} "
            + $"| {passes.Sum(pass => pass.Writers.Failed)}");
        AddRatioTarget(line, ratios);
        return _consumers[^1];
    }

    private static string Join(params (string Header, List<string> Rows)[] tables) => string.Join(
        "\n\n", tables.Where(table => table.Rows.Count > 0).Select(each => PageBlocks.Table(each.Header, each.Rows)));

    private static string Rate(IReadOnlyList<Pass> passes) =>
        passes is [] ? "" : $"{Run.Median(passes.Select(pass => pass.Rate)):N0}";

    private static string Ratio(double[] ratios) =>
        ratios is [] ? "|" : $"{Run.Median(ratios):N2} | {ratios.Min():N2} to {ratios.Max():N2}";

    private static string Latency(IReadOnlyList<Pass> passes) =>
        passes is [] ? "" : $"{Quantile(passes, 0.5):N1} ({Quantile(passes, 0.99):N1})";

    private static double Quantile(IReadOnlyList<Pass> passes, double share) =>
        Run.Quantile(passes.SelectMany(pass => pass.Milliseconds), share);

    private static string Verdict(bool isMet) => isMet ? "met" : "MISSED";

    // A process keeps the first 2,048 messages' keys however many wait, which takes less than 1 MiB.
    private void AddQueue(Line line, IReadOnlyList<Pass> passes)
    {
        double rate = Run.Median(passes.Select(pass => pass.Rate));
        double heap = Run.Median(passes.Select(pass => pass.HeapBytes / 1048576.0));
        _queues.Add($"{line.Delayed:N0} | {rate:N0} | {heap:N1}");
        if (line.Delayed == 0)
        {
            _emptyQueue = (rate, heap);
        }
        else if (_emptyQueue is { } empty)
        {
            (double share, double more) = (rate / empty.Rate, heap - empty.MiB);
            _targets.Add($"{line.Name}, share of the rate | {share:N2} | 0.8 | {Verdict(share >= 0.8)}");
            _targets.Add($"{line.Name}, more memory | {more:N1} MiB | below 1 MiB | {Verdict(more < 1)}");
        }
    }

    private void AddRatioTarget(Line line, double[] ratios)
    {
        if (line.Target > 0 && ratios.Length > 0)
        {
            double ratio = Run.Median(ratios);
            _targets.Add($"{line.Name} | {ratio:N2} | {line.Target} | {Verdict(ratio >= line.Target)}");
        }
    }

    private void AddTimeTarget(string name, double milliseconds, double limit) =>
        _targets.Add($"{name} | {milliseconds:N1} ms | below {limit:N1} ms | {Verdict(milliseconds < limit)}");
}
