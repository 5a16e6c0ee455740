using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Compaction;

/// <summary>Chooses the next compaction. It is a pure function of the manifest.</summary>
/// <remarks>Levels are sized from the bottom up, so about seven eighths of a large tree are at the bottom.</remarks>
/// <param name="manifest">The durable state.</param>
/// <param name="sizes">The target sizes.</param>
/// <param name="deadRatio">The share of garbage from which space is reclaimed.</param>
internal sealed class CompactionPlanner(Manifest manifest, TableSizes sizes, double deadRatio)
{
    private const int Bottom = TableTree.BottomLevel;
    private const int MaxMergedRuns = 24;

    /// <summary>Gets whether more flushes will follow soon. Their merge removes a small store's garbage anyway.
    /// </summary>
    public bool IsBusy { get; init; }

    private long MinDeadBytes => IsBusy ? 2L * sizes.TopRuns * sizes.TableBytes : sizes.SmallBytes;

    private Dictionary<long, long> Uses => field ??= manifest.ValueUses(bySegments: false);

    private Table[] ValueFiles =>
        field ??= Array.FindAll(manifest.ValueFiles, file => Uses.ContainsKey(file.Info.Number));

    /// <summary>Gets the value files that are worth emptying, the one with the most garbage first.</summary>
    public Table[] SparseValueFiles => field ??=
    [
        .. ValueFiles.Where(file => DeadShareOf(file) >= deadRatio).OrderByDescending(DeadShareOf),
    ];

    public static ArraySegment<Table> Overlapping(Table[] run, Table table)
    {
        int first = Table.LowerBound(run, table.Info.FirstKey);
        int end = Table.LowerBound(run, table.Info.LastKey);
        end += end < run.Length && run[end].Info.FirstKey.SequenceCompareTo(table.Info.LastKey) <= 0 ? 1 : 0;
        return new(run, first, end - first);
    }

    public CompactionJob? Plan()
    {
        int[] trees = [.. Enumerable.Range(0, Manifest.TreeCount).Where(tree => manifest.Trees[tree].Runs.Length > 0)];
        return trees.SelectMany(Overfull).OrderByDescending(level => level.Score)
                .Select(level => PushDown(level.Tree, level.Level, mayStay: true)).FirstOrDefault()
            ?? trees.Select(ReclaimRows).FirstOrDefault(job => job is not null)
            ?? ReclaimValues(trees);
    }

    /// <summary>Plans to merge a table, or the oldest runs of level 0, into the next level in use.</summary>
    public CompactionJob PushDown(int index, int level, bool mayStay = false, Table? table = null)
    {
        TableTree tree = manifest.Trees[index];
        long[] targets = TargetsOf(tree);
        int below = Enumerable.Range(level + 1, Bottom - level)
            .First(deeper => targets[deeper] > 0 || tree.TablesAt(deeper).Length > 0);
        Table[] lower = tree.TablesAt(below);
        if (level > 0)
        {
            table ??= tree.TablesAt(level).MinBy(
                upper => Overlapping(lower, upper).Sum(other => (double)other.Info.Length) / upper.Info.Length)!;
            return new(index, [new SortedRun(level, [table])], below);
        }

        // A few rows are not worth rewriting a large level.
        SortedRun[] runs = [.. tree.Runs.Take(tree.TopRuns).TakeLast(MaxMergedRuns)];
        long bytes = runs.Sum(run => run.Bytes);
        bool stays = mayStay && bytes < sizes.TableBytes
            && 2 * sizes.LevelRatio * bytes < lower.Sum(other => (long)other.Info.Length);
        return new(index, runs, stays ? 0 : below);
    }

    /// <summary>Plans to rewrite the first table with garbage at its own level; null if there is none.</summary>
    public CompactionJob? Rewrite(int[] trees, Func<TableInfo, bool> hasGarbage) => (
        from tree in trees
        from run in manifest.Trees[tree].Runs
        from table in run.Tables
        where hasGarbage(table.Info)
        select new CompactionJob(tree, [run with { Tables = [table] }], run.Level)).FirstOrDefault();

    private IEnumerable<(int Tree, int Level, double Score)> Overfull(int index)
    {
        TableTree tree = manifest.Trees[index];
        long[] targets = TargetsOf(tree);
        return tree.Runs.Where(run => run.Level is > 0 and < Bottom)
            .Select(run => (index, run.Level, Score: (double)run.Bytes / Math.Max(1, targets[run.Level])))
            .Append((index, 0, Score: (double)tree.TopRuns / sizes.TopRuns))
            .Where(level => level.Score >= 1);
    }

    // A level with the target 0 is not in use.
    private long[] TargetsOf(TableTree tree)
    {
        long[] targets = new long[Bottom + 1];
        targets[Bottom] = tree.Runs[^1].Level == Bottom ? tree.Runs[^1].Bytes : 1;
        for (int level = Bottom; level > 1 && targets[level] > (long)sizes.BaseLevelTables * sizes.TableBytes; level--)
        {
            targets[level - 1] = targets[level] / sizes.LevelRatio;
        }

        return targets;
    }

    // Garbage goes when the rows that hide it reach it. The bottom level alone has none.
    private CompactionJob? ReclaimRows(int index)
    {
        TableTree tree = manifest.Trees[index];
        if (index == Manifest.IndexTree)
        {
            return Rewrite([index], table => table.MeanOffset < manifest.IndexFloor);
        }

        foreach (SortedRun run in tree.Runs.Where(run => run.Level < Bottom))
        {
            if (Array.Find(run.Tables, IsMostlyTombstones) is { } table)
            {
                return PushDown(index, run.Level, table: table);
            }
        }

        long total = tree.Tables.Sum(table => table.Info.RowBytes);
        double dead = index == Manifest.UncountedTree
            ? 2.0 * total * tree.Tables.Sum(table => table.Info.Tombstones) / tree.Tables.Sum(table => table.Info.Rows)
            : total - tree.Counts.RowBytes;
        return tree.Runs[0].Level < Bottom && dead >= Math.Max(MinDeadBytes, deadRatio * total)
            ? PushDown(index, tree.Runs[0].Level)
            : null;
    }

    private bool IsMostlyTombstones(Table table) => 2 * table.Info.Tombstones > table.Info.Rows
        && table.Info.Tombstones * Payload.RowOverhead >= sizes.SmallBytes;

    private CompactionJob? ReclaimValues(int[] trees)
    {
        long total = ValueFiles.Sum(file => (long)file.Info.Length);
        double dead = ValueFiles.Sum(file => DeadShareOf(file) * file.Info.Length);
        if (dead < Math.Max(sizes.SmallBytes, deadRatio * total) || SparseValueFiles is not [var sparsest, ..])
        {
            return null;
        }

        return Rewrite(trees, table => Array.Exists(table.ValueUses, use => use.File == sparsest.Info.Number));
    }

    private double DeadShareOf(Table file) =>
        1 - ((double)Uses[file.Info.Number] / (file.Info.Length - TableFormat.HeaderBytes));
}
