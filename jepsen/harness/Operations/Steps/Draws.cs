using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>The random choices of steps.</summary>
internal static class Draws
{
    public static bool Flip(this SplitMix64 random) => random.Next(0, 2) == 0;

    public static T Pick<T>(this SplitMix64 random, IReadOnlyList<T> items) => items[random.Next(0, items.Count)];

    public static T[] Shuffle<T>(this SplitMix64 random, IEnumerable<T> items) =>
        [.. items.OrderBy(_ => random.Next())];
}
