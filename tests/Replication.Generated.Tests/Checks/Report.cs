using System.Collections.Concurrent;

namespace Replication.Generated;

/// <summary>Runs families, and collects their faults and what was checked. Thread-safe.</summary>
public sealed class Report
{
    // A new node drops the history of earlier families.
    private const int FamiliesPerNode = 500;
    private const int ExamplesPerKind = 12;

    private readonly ConcurrentDictionary<string, int> _counts = new();
    private readonly ConcurrentQueue<(string Kind, int Seed, string Text)> _faults = new();

    public bool HasFaults => !_faults.IsEmpty;

    public int this[string what] => _counts.GetValueOrDefault(what);

    public static async Task<Report> RunAsync(IEnumerable<int> seeds, Func<Family, Bindings> bind)
    {
        Report report = new();
        foreach (int[] batch in seeds.Chunk(FamiliesPerNode))
        {
            // Each family mostly waits for its node, so several run at once.
            await using Node node = await Node.StartAsync();
            await Parallel.ForEachAsync(
                batch, new ParallelOptions { MaxDegreeOfParallelism = 8 },
                async (seed, _) => await report.CheckAsync(FamilyGenerator.Generate(seed), bind, node));
        }

        return report;
    }

    public void Count(string what) => _counts.AddOrUpdate(what, 1, (_, count) => count + 1);

    /// <summary>Gets the counts, and the shortest examples of each kind of fault.</summary>
    public override string ToString() => string.Join('\n',
    [
        .. _counts.OrderBy(each => each.Key, StringComparer.Ordinal).Select(each => $"{each.Value} {each.Key}"),
        .. _faults.GroupBy(fault => fault.Kind).SelectMany(kind => kind.OrderBy(fault => fault.Text.Length)
            .Take(ExamplesPerKind).Select(fault => $"\n== Seed {fault.Seed}: {kind.Key}\n{fault.Text}")
            .Prepend($"\n{kind.Count()} seeds with '{kind.Key}', such as "
                + string.Join(' ', kind.Select(fault => fault.Seed).Take(20)))),
    ]);

    private async Task CheckAsync(Family family, Func<Family, Bindings> bind, Node node)
    {
        try
        {
            await new Trial(family, bind(family), node, this).RunAsync();
        }
        catch (Exception error)
        {
            (string kind, string text) = error is FaultException fault
                ? (fault.Kind, fault.Message)
                : ($"an unexpected {error.GetType().Name}", error.ToString());
            _faults.Enqueue((kind, family.Seed, $"{text}\n{TypeSource.Of(family)}"));
        }
    }
}
