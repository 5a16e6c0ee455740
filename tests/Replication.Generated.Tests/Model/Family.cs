namespace Replication.Generated;

/// <summary>One release of an application.</summary>
/// <param name="Type">The type of its items.</param>
/// <param name="Settings">Its serializer options.</param>
/// <param name="Era">Releases of one era can read each other's items.</param>
public sealed record Release(Composite Type, Settings Settings, int Era);

/// <summary>An index that one release declares.</summary>
/// <param name="Release">The position of that release.</param>
/// <param name="Paths">For each indexed member, the members that lead to it, and then itself.</param>
/// <param name="IsUnique">Whether it refuses duplicates.</param>
/// <param name="IgnoresCase">Whether it folds the case of strings.</param>
public sealed record IndexPlan(int Release, Member[][] Paths, bool IsUnique, bool IgnoresCase);

/// <summary>What one seed generates: three versions of a type, and so three pairs of versions.</summary>
public sealed record Family(int Seed, Release[] Releases, IndexPlan? Index)
{
    /// <summary>Gets whether the family is also written as MessagePack.</summary>
    public bool UsesMessagePack => Seed % 32 == 0;

    /// <summary>Lists each type once, after those that it contains.</summary>
    public IEnumerable<Shape> Shapes() =>
        Releases.SelectMany(release => release.Type.Closure()).DistinctBy(shape => shape.Code);
}

public static class Dice
{
    /// <summary>Creates a generator. The seed is mixed, because those of adjacent seeds start alike.</summary>
    public static Random For(int seed, int purpose)
    {
        ulong mixed = (((ulong)seed << 8) + (ulong)purpose) * 0x9E3779B97F4A7C15;
        return new((int)(((mixed ^ (mixed >> 29)) * 0xBF58476D1CE4E5B9) >> 33));
    }

    public static bool OneIn(this Random random, int count) => random.Next(count) == 0;

    public static T Pick<T>(this Random random, params IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];
}
