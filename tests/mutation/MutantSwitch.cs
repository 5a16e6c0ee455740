using System.Runtime.CompilerServices;

namespace Replication.Mutation;

/// <summary>What instrumented code asks wherever a mutant would differ from the original. For one thread.</summary>
public static class MutantSwitch
{
    internal const int None = -1;

    internal static readonly bool[] Reached = new bool[1 << 16];

    internal static int Active { get; set; } = None;

    /// <summary>Gets or sets how many more calls are allowed. Unlike a timeout, this ignores the load.</summary>
    internal static long StepsLeft { get; set; } = long.MaxValue;

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static bool IsOn(int mutant)
    {
        if (--StepsLeft < 0)
        {
            throw new InvalidOperationException("The test has used up its steps.");
        }

        Reached[mutant] = true;
        return mutant == Active;
    }

    /// <summary>Compares two numbers. For equal ones, the mutant returns <paramref name="tie"/>.</summary>
    public static int Compare<T>(T left, T right, int mutant, int tie)
        where T : IComparable<T> => left.CompareTo(right) is not 0 and int order ? order : IsOn(mutant) ? tie : 0;
}
