using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Compaction;

/// <summary>Chooses the compactions that remove every row and value which was garbage when a purge began.</summary>
/// <remarks>Rows only move down, and the bottom level alone has no garbage. So it pushes each level down once, from the
/// top, while other compactions go on between its jobs. Then it empties the value files with garbage. After a restart
/// it starts over, and finds little left in the levels that it has passed.</remarks>
/// <param name="first">The manifest at which it begins.</param>
internal sealed class TablePurge(Manifest first)
{
    // Emptying a value file rewrites most tables, so several go at once. Each takes twice its space meanwhile.
    private const int ValueFilesAtOnce = 8;

    private static readonly int[] Trees = [.. Enumerable.Range(0, Manifest.IndexTree)];

    private int _tree;
    private int _level;
    private byte[] _pushedThrough = [];
    private byte[]? _lastKey;
    private List<Table>? _valueFiles;

    public long Generation { get; } = first.Generation;

    private long Index { get; } = first.PurgeIndex;

    /// <summary>Gets the next job; null once only <see cref="Finish"/> is left.</summary>
    public CompactionJob? Plan(Manifest manifest, CompactionPlanner planner)
    {
        while (_tree < Trees.Length)
        {
            TableTree tree = manifest.Trees[_tree];
            if ((_level == 0 ? PushRuns(tree, planner) : PushTable(tree, planner)) is { } job)
            {
                return job;
            }

            NextLevel();
        }

        return EmptyValueFiles(manifest, planner);
    }

    /// <summary>Records the purge, and drops the history's index, which has keys and is built again on demand.
    /// </summary>
    public Manifest? Finish(Manifest current) => current.Generation != Generation
        ? null
        : current.WithTree(Manifest.IndexTree, TableTree.Empty) with
        {
            IndexFloor = 0,
            IndexedOffset = 0,
            PurgedIndex = Index,
        };

    private CompactionJob? PushRuns(TableTree tree, CompactionPlanner planner)
    {
        CompactionJob? job = tree.TopRuns == 0 ? null : planner.PushDown(_tree, level: 0);
        return job?.Inputs.Length == tree.TopRuns ? job with { Completed = NextLevel } : job;
    }

    // Whatever arrives in the level meanwhile is newer than the purge.
    private CompactionJob? PushTable(TableTree tree, CompactionPlanner planner)
    {
        Table[] tables = tree.TablesAt(_level);
        _lastKey ??= tables.LastOrDefault()?.Info.LastKey;
        Table? next = Array.Find(tables, table => table.Info.LastKey.SequenceCompareTo(_pushedThrough) > 0);
        return next is null || next.Info.FirstKey.SequenceCompareTo(_lastKey) > 0
            || _pushedThrough.SequenceCompareTo(_lastKey) >= 0
            ? null
            : planner.PushDown(_tree, _level, table: next) with
            {
                Completed = () => _pushedThrough = next.Info.LastKey,
            };
    }

    private void NextLevel()
    {
        (_tree, _level) = _level + 1 < TableTree.BottomLevel ? (_tree, _level + 1) : (_tree + 1, 0);
        (_pushedThrough, _lastKey) = ([], null);
    }

    // No row that was garbage is left by now, so a value that moves later is not one of theirs.
    private CompactionJob? EmptyValueFiles(Manifest manifest, CompactionPlanner planner)
    {
        Dictionary<long, long> uses = manifest.ValueUses(bySegments: false);
        _valueFiles ??= [.. manifest.ValueFiles.Where(
            file => uses.GetValueOrDefault(file.Info.Number) != file.Info.Length - TableFormat.HeaderBytes)];
        _valueFiles.RemoveAll(file => !uses.ContainsKey(file.Info.Number));
        Table[] files = [.. _valueFiles.Take(ValueFilesAtOnce)];
        return files is [] ? null : planner.Rewrite(Trees, UsesFirst)! with { ValueFiles = files };

        bool UsesFirst(TableInfo table) => Array.Exists(table.ValueUses, use => use.File == files[0].Info.Number);
    }
}
