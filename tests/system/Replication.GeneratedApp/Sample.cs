namespace Replication.Generated;

/// <summary>The families that are compiled. <see cref="SampleSource"/> writes the other part of this class.</summary>
internal static partial class Sample
{
    public static IEnumerable<int> Seeds => Enumerable.Range(1, 100);

    public static Bindings Bind(Family family)
    {
        List<Bindings> found = [];
        Find(family.Seed, found);
        return found is [var bindings]
            ? bindings
            : throw new InvalidOperationException("This build has no generated types. See EmbeddingTests.");
    }

    static partial void Find(int seed, List<Bindings> found);
}
