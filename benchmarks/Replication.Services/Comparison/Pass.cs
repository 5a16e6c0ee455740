using System.Text.Json.Serialization;

namespace Replication.Services.Comparison;

/// <summary>The callers of a line, in this process or in others.</summary>
internal interface ICallers : IAsyncDisposable
{
    Task<Pass> RunAsync(TimeSpan duration);
}

/// <param name="Milliseconds">The time of each call that succeeded.</param>
internal sealed record Pass(double Seconds, double[] Milliseconds, int Failed)
{
    public long Count => Milliseconds.Length;

    /// <summary>Gets how many messages its handlers have received.</summary>
    public long Handled { get; init; }

    /// <summary>Gets the largest live heap of a process with handlers, at the end.</summary>
    public long HeapBytes { get; init; }

    [JsonIgnore]
    public double Rate => Count / Seconds;

    /// <summary>Combines the calls of passes, as if they ran at the same time.</summary>
    public static Pass Merge(IReadOnlyCollection<Pass> passes) => new(
        passes.Max(pass => pass.Seconds), [.. passes.SelectMany(pass => pass.Milliseconds)],
        passes.Sum(pass => pass.Failed))
    {
        Handled = passes.Sum(pass => pass.Handled),
        HeapBytes = passes.Max(pass => pass.HeapBytes),
    };
}
