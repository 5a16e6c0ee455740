using System.Runtime.InteropServices;
using Replication.Errors;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Tables whose key ranges do not overlap, in key order.</summary>
internal sealed record SortedRun(int Level, Table[] Tables)
{
    public long Bytes => Tables.Sum(table => (long)table.Info.Length);

    /// <summary>Finds a table's position; -1 if it is not in this run.</summary>
    public int IndexOf(Table table) =>
        Table.LowerBound(Tables, table.Info.FirstKey) is int at && at < Tables.Length && Tables[at] == table ? at : -1;

    /// <summary>Removes the tables that it has, and adds others. It searches instead of visiting every table.</summary>
    public SortedRun Replace(Table[] removed, Table[] added)
    {
        int[] gone = [.. removed.Select(IndexOf).Where(at => at >= 0).Distinct().OrderDescending()];
        if (gone.Length + added.Length == 0)
        {
            return this;
        }

        List<Table> tables = new(Tables.Length + added.Length);
        tables.AddRange(Tables);
        Array.ForEach(gone, tables.RemoveAt);
        foreach (Table table in added)
        {
            int at = Table.LowerBound(CollectionsMarshal.AsSpan(tables), table.Info.FirstKey);
            Invariant.Check(
                at == tables.Count || table.Info.LastKey.SequenceCompareTo(tables[at].Info.FirstKey) < 0,
                "the tables of a run do not overlap");
            tables.Insert(at, table);
        }

        return this with { Tables = [.. tables] };
    }
}

/// <summary>The live rows of a key space.</summary>
/// <param name="Keys">How many rows there are outside the stream.</param>
/// <param name="KeyBytes">The size of their keys.</param>
/// <param name="ValueBytes">The size of their values.</param>
/// <param name="RecordBytes">An estimate of the size of the stream's values.</param>
internal readonly record struct RowCounts(long Keys, long KeyBytes, long ValueBytes, long RecordBytes)
{
    /// <summary>Gets their size as <see cref="TableInfo.RowBytes"/> counts it.</summary>
    public long RowBytes => (Keys * Payload.RowOverhead) + KeyBytes + ValueBytes;
}

/// <summary>The durable part of one key space: an LSM tree for its rows, and segments for its stream.</summary>
internal sealed record TableTree
{
    public const int BottomLevel = 6;

    public static TableTree Empty { get; } = new();

    /// <summary>Gets the runs, newest first. Level 0 has one for each flush, and other levels at most one.</summary>
    public SortedRun[] Runs { get; init; } = [];

    /// <summary>Gets the segments in order. The first and the last may have records outside the bounds.</summary>
    public Table[] Segments { get; init; } = [];

    public StreamBounds Bounds { get; init; }

    public RowCounts Counts { get; init; }

    public IEnumerable<Table> Tables => Runs.SelectMany(run => run.Tables);

    public int TopRuns => Runs.Count(run => run.Level == 0);

    public Table[] TablesAt(int level) => Array.Find(Runs, run => run.Level == level)?.Tables ?? [];

    /// <summary>Replaces tables. At level 0, the new ones take the place of the newest run that loses a table.
    /// </summary>
    public TableTree Replace(IEnumerable<Table> removed, Table[] added, int level)
    {
        Table[] gone = [.. removed];
        SortedRun? target = Array.Find(
            Runs, run => run.Level == level && (level > 0 || Array.Exists(gone, table => run.IndexOf(table) >= 0)));
        SortedRun[] runs = target is null ? [.. Runs, target = new SortedRun(level, [])] : Runs;
        runs = [.. runs.Select(Edit).Where(run => run.Tables.Length > 0).OrderBy(run => run.Level)];
        return this with { Runs = runs };

        SortedRun Edit(SortedRun run) => run.Replace(gone, ReferenceEquals(run, target) ? added : []);
    }

    /// <summary>Sorts tables by key, and tells whether they form a run.</summary>
    public static bool TrySort(Table[] tables)
    {
        Array.Sort(tables, static (left, right) => left.Info.FirstKey.SequenceCompareTo(right.Info.FirstKey));
        return tables.Zip(tables.Skip(1))
            .All(pair => pair.First.Info.LastKey.SequenceCompareTo(pair.Second.Info.FirstKey) < 0);
    }
}
