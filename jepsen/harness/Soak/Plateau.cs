using Replication.Testing.Checkers;
using static System.FormattableString;

namespace Harness.Soak;

/// <summary>Tells whether a measurement has leveled off, by comparing the last two quarters of a run.</summary>
/// <param name="Unit">The name of the measurement, with its unit.</param>
/// <param name="Ratio">The most by which the last quarter may exceed the one before.</param>
/// <param name="Slack">What it may add beyond that, because small numbers move in steps.</param>
/// <param name="Quantile">Sums up a quarter. A high one sees the top of a sawtooth, wherever a quarter begins.</param>
internal sealed record Plateau(string Unit, double Ratio, double Slack, double Quantile)
{
    /// <summary>Stores keep an hour of history, which must be full before the two quarters begin.</summary>
    public const int MinMinutes = 120;

    public static Plateau Memory { get; } = new("memory MiB", 1.05, 8, 0.9);

    public static Plateau Threads { get; } = new("threads", 1, 3, 0.5);

    public static Plateau Descriptors { get; } = new("descriptors", 1.05, 5, 0.5);

    public static Plateau Disk { get; } = new("disk MiB", 1.1, 16, 0.9);

    public static Plateau Latency { get; } = new("p99 ms", 1.25, 2, 0.5);

    /// <param name="samples">At least four, at even intervals.</param>
    /// <param name="duration">The time that they cover.</param>
    public Verdict Check(IReadOnlyList<double> samples, TimeSpan duration)
    {
        double[] quarters = [.. Enumerable.Range(0, 4).Select(
            i => LevelOf(samples.Take((i * samples.Count / 4)..((i + 1) * samples.Count / 4))))];
        string levels = $"By quarter: {string.Join(", ", quarters.Select(level => Invariant($"{level:0.#}")))}.";
        return duration.TotalMinutes < MinMinutes ? Verdict.Unknown($"{levels} The run is too short.")
            : quarters[3] > (quarters[2] * Ratio) + Slack ? Verdict.Invalid($"{levels} It keeps growing.")
            : Verdict.Valid(levels);
    }

    private double LevelOf(IEnumerable<double> samples)
    {
        double[] sorted = [.. samples.Order()];
        return sorted[(int)(Quantile * sorted.Length)];
    }
}
