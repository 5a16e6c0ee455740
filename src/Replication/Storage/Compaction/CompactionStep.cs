using Replication.Errors;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Compaction;

/// <summary>Does and commits one step of a compaction: a few tables of the lower level, with the input rows of their
/// key range.</summary>
/// <remarks>The inputs stay in the manifest until the last step. Until then the lower level repeats some of their
/// rows, which no read can notice. So a step needs little free space, and a crash loses only that step.</remarks>
/// <param name="store">Takes the result.</param>
/// <param name="pinned">The current manifest.</param>
/// <param name="job">What to do.</param>
/// <param name="sparse">Value files whose values move out; always the first, and the others within a budget.</param>
/// <param name="beforeWrite">May end the step by throwing.</param>
internal sealed class CompactionStep(
    ManifestStore store, PinnedManifest pinned, CompactionJob job, Table[] sparse, Action<int> beforeWrite)
{
    private const int MaxMovedTables = 2;

    private readonly TableTree _tree = pinned.Manifest.Trees[job.Tree];
    private readonly TableSizes _sizes = store.Folder.Sizes;
    private readonly HashSet<Table> _sparse = [.. sparse];
    private long _movedBytes;

    /// <summary>Runs the step, and returns what is left of the job.</summary>
    public CompactionJob? Run()
    {
        Table[] inputs = [.. job.Tables];
        Table[] level = job.IsInPlace ? [] : _tree.TablesAt(job.Level);
        if (CanMove(inputs, level))
        {
            Commit(inputs, inputs, []);
            return null;
        }

        using Cursor upper = CursorOver(job.Inputs.Select(run => run.Tables));
        Invariant.Check(upper.Seek(job.From), "a step of a compaction has input");
        (Table[] lower, byte[]? end) = TakeLower(level, upper.Key, inputs);
        bool isLast = end is null || !upper.Seek(end);
        (Table[] tables, Table[] valueFiles) = Merge(lower, end);
        if (Commit(isLast ? [.. inputs, .. lower] : lower, tables, valueFiles))
        {
            return isLast ? null : job with { From = end! };
        }

        Array.ForEach([.. tables, .. valueFiles], table => table.Discard());
        return null;
    }

    private static Cursor CursorOver(IEnumerable<Table[]> runs) =>
        MergeCursor.Of([.. runs.Select(run => new TableCursor(run, reverse: false, ReadMode.Uncached))], false);

    // Keys that are written in order reach the bottom without being rewritten.
    private bool CanMove(Table[] inputs, Table[] level) => !job.IsInPlace && job.From.Length == 0
        && inputs.Average(table => table.Info.Length) >= _sizes.SmallBytes
        && Array.TrueForAll(
            inputs, table => table.Info.Tombstones == 0 && CompactionPlanner.Overlapping(level, table).Count == 0)
        && TableTree.TrySort(inputs);

    // Returns the lower tables of this step, and the key at which the next step starts.
    private (Table[] Lower, byte[]? End) TakeLower(Table[] level, ReadOnlySpan<byte> firstKey, Table[] inputs)
    {
        int first = Table.LowerBound(level, firstKey);
        int end = first;
        for (long bytes = 0; end < level.Length && bytes < _sizes.TableBytes; end++)
        {
            TableInfo next = level[end].Info;
            if (next.Length >= _sizes.SmallBytes
                && Array.TrueForAll(inputs, input => input.Info.LastKey.SequenceCompareTo(next.FirstKey) < 0))
            {
                break;
            }

            bytes += next.Length;
        }

        if (first > 0 && level[first - 1].Info is var previous && previous.Length < _sizes.SmallBytes
            && previous.FirstKey.SequenceCompareTo(job.From) >= 0)
        {
            first--;
        }

        return (level[first..end], end < level.Length ? level[end].Info.FirstKey : null);
    }

    private (Table[] Tables, Table[] ValueFiles) Merge(Table[] lower, byte[]? end)
    {
        using RunWriter writer = new(store.Folder, pinned.Manifest.Generation)
        {
            IsIndex = job.Tree == Manifest.IndexTree,
            CachesData = job.Tree < Manifest.UncountedTree && store.Folder.Cache.CanHold(_tree.Counts.RowBytes),
            BuildsHashIndex = job.Tree < Manifest.UncountedTree && store.Folder.Cache.CanIndex(_tree.Counts.RowBytes),
            BeforeWrite = beforeWrite,
        };
        using Cursor rows = CursorOver(job.Inputs.Select(run => run.Tables).Append(lower));
        bool keepsTombstones = job.Level < TableTree.BottomLevel;
        for (bool hasRow = rows.Seek(job.From); hasRow; hasRow = rows.MoveNext())
        {
            ReadOnlySpan<byte> key = rows.Key;
            ReadOnlySpan<byte> payload = rows.Content;
            if (end is not null && key.SequenceCompareTo(end) >= 0)
            {
                break;
            }

            if (Payload.HasAddress(payload) && FileToLeave(ValueAddress.AtEndOf(payload)) is { } source)
            {
                writer.AddMoved(key, payload, source);
            }
            else if (writer.IsIndex
                ? TableInfo.OffsetIn(key) >= pinned.Manifest.IndexFloor
                : keepsTombstones || !Payload.IsTombstone(payload))
            {
                writer.Add(key, payload);
            }
        }

        return writer.Finish();
    }

    private Table? FileToLeave(in ValueAddress value)
    {
        Table file = pinned.FileOf(value);
        bool moves = (sparse.Length > 0 && file == sparse[0])
            || (_movedBytes < MaxMovedTables * _sizes.TableBytes
                && (_sparse.Contains(file) || file.Info.Length < _sizes.SmallBytes));
        _movedBytes += moves ? value.Block.Length : 0;
        return moves ? file : null;
    }

    // An installation may have replaced the whole state meanwhile.
    private bool Commit(Table[] removed, Table[] added, Table[] valueFiles) => store.Commit(current =>
        current.Generation != pinned.Manifest.Generation
            ? null
            : current.WithTree(job.Tree, current.Trees[job.Tree].Replace(removed, added, job.Level)) with
            {
                ValueFiles = [.. current.ValueFiles, .. valueFiles],
            });
}
