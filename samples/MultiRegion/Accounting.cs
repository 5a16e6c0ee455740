namespace MultiRegion;

/// <summary>Says where each acknowledged write ended up. Both its key and its value must match.</summary>
internal sealed class Accounting(HashSet<(string Key, string Value)> divergence)
{
    private readonly List<Row> _rows = [];

    /// <param name="mayDiverge">False for writes that must survive a failover. No report excuses their loss.</param>
    public void Add(string name, IEnumerable<Write> writes, HashSet<(string Key, string Value)> store, bool mayDiverge)
    {
        (string, string)[] all = [.. writes.Select(write => (write.Key, write.Value))];
        int reported = mayDiverge ? all.Count(write => !store.Contains(write) && divergence.Contains(write)) : 0;
        _rows.Add(new(name, all.Length, all.Count(store.Contains), reported));
    }

    /// <summary>Prints the table and the verdict, and returns the exit code.</summary>
    public int Report(TextWriter output)
    {
        Row total = new("Total", _rows.Sum(r => r.All), _rows.Sum(r => r.Present), _rows.Sum(r => r.Reported));
        output.WriteLine($"{"Writes",-24}  Acknowledged  Present  In divergence report  Unaccounted for");
        foreach (Row row in _rows.Append(total))
        {
            output.WriteLine($"{row.Name,-24}{row.All,14}{row.Present,9}{row.Reported,22}{row.Unaccounted,17}");
        }

        string? failure =
            total.Unaccounted > 0 ? $"{total.Unaccounted} of the acknowledged writes cannot be accounted for."
            : _rows.Find(row => row.Present == 0) is { } empty ? $"no write of '{empty.Name}' is present."
            : total.Reported == 0 ? "no write diverged, so the run did not test the divergence report."
            : null;
        output.WriteLine(failure is null ? "OK: every acknowledged write is accounted for." : $"FAILED: {failure}");
        return failure is null ? 0 : 1;
    }

    private sealed record Row(string Name, int All, int Present, int Reported)
    {
        public int Unaccounted => All - Present - Reported;
    }
}
