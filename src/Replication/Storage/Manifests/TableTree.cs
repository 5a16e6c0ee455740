using Replication.Errors;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Tables whose key ranges do not overlap, in key order.</summary>
internal sealed record SortedRun(int Level, Table[] Tables)
{
    public long Bytes => Tables.Sum(table => (long)table.Info.Length);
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
        HashSet<Table> gone = [.. removed];
        SortedRun? target = Array.Find(
            Runs, run => run.Level == level && (level > 0 || Array.Exists(run.Tables, gone.Contains)));
        SortedRun[] runs = target is null ? [.. Runs, target = new SortedRun(level, [])] : Runs;
        runs = [.. runs.Select(Edit).Where(run => run.Tables.Length > 0).OrderBy(run => run.Level)];
        return this with { Runs = runs };

        SortedRun Edit(SortedRun run)
        {
            Table[] tables = Array.FindAll(run.Tables, table => !gone.Contains(table));
            if (ReferenceEquals(run, target))
            {
                tables = [.. tables, .. added];
                Invariant.Check(TrySort(tables), "the tables of a run do not overlap");
            }

            return run with { Tables = tables };
        }
    }

    /// <summary>Sorts tables by key, and tells whether they form a run.</summary>
    public static bool TrySort(Table[] tables)
    {
        Array.Sort(tables, static (left, right) => left.Info.FirstKey.SequenceCompareTo(right.Info.FirstKey));
        return tables.Zip(tables.Skip(1))
            .All(pair => pair.First.Info.LastKey.SequenceCompareTo(pair.Second.Info.FirstKey) < 0);
    }
}
