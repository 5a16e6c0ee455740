using Replication.Raft.Primitives;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Writes frozen memtables as tables and segments, and commits them as a checkpoint.</summary>
/// <param name="store">The durable state.</param>
/// <param name="frozen">The state at the checkpoint's entry.</param>
/// <param name="counts">Its rows, by tree.</param>
internal sealed class MemtableFlush(ManifestStore store, EngineState frozen, RowCounts[] counts)
{
    private readonly TableFolder _folder = store.Folder;

    public void Run(LogId id, ReadOnlyMemory<byte> attachment, int largestValueBytes)
    {
        using PinnedManifest pinned = store.Pin();
        IEnumerable<int> trees = Enumerable.Range(0, Manifest.TreeCount);
        Table[][] segments = [.. trees.Select(tree => WriteRecords(pinned.Manifest.Trees[tree].Segments, tree))];
        (Table[] Tables, Table[] ValueFiles)[] rows = [.. trees.Select(WriteRows)];
        Table[] attached = AttachmentTables.Write(_folder, _folder.Generation, attachment.Span);

        // Compaction may have changed the runs meanwhile, but never the segments.
        store.Commit(current => current with
        {
            Id = id,
            Timestamp = frozen.Timestamp,
            Format = frozen.Metadata?.Format ?? current.Format,
            Metadata = frozen.Metadata?.Encode() ?? current.Metadata,
            Attachment = attached,
            IsSwapped = frozen.IsSwapped,
            LargestValueBytes = largestValueBytes,
            ValueFiles = [.. current.ValueFiles, .. rows.SelectMany(written => written.ValueFiles)],
            Trees =
            [
                .. current.Trees.Select((tree, index) => tree with
                {
                    Runs = rows[index].Tables is [] ? tree.Runs : [new SortedRun(0, rows[index].Tables), .. tree.Runs],
                    Segments = segments[index],
                    Bounds = frozen[index].Bounds,
                    Counts = counts[index],
                }),
            ],
        });
    }

    private (Table[] Tables, Table[] ValueFiles) WriteRows(int tree)
    {
        if (frozen[tree].Rows is not ({ } memtable, int writes))
        {
            return ([], []);
        }

        using RunWriter writer = new(_folder, _folder.Generation)
        {
            CachesData = tree < Manifest.UncountedTree && _folder.Cache.CanHold(counts[tree].RowBytes),
        };
        using MemtableCursor rows = new(memtable, writes, reverse: false);
        for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
        {
            if (!(Payload.IsTombstone(rows.Content) && rows.IsNew))
            {
                writer.Add(rows.Key, rows.Content);
            }
        }

        return writer.Finish();
    }

    private Table[] WriteRecords(Table[] segments, int tree)
    {
        StreamBounds bounds = frozen[tree].Bounds;
        using MemtableCursor? records =
            frozen[tree].Records is ({ } memtable, int writes) ? new(memtable, writes, reverse: false) : null;
        bool hasRecord = records?.Seek(StreamBounds.KeyOf(bounds.First)) == true && bounds.Contains(records.Key);
        StreamBounds older = hasRecord ? bounds with { Next = StreamBounds.PositionOf(records!.Key) } : bounds;
        segments = Array.FindAll(segments, segment => older.Count > 0
            && StreamBounds.PositionOf(segment.Info.LastKey) >= older.First
            && StreamBounds.PositionOf(segment.Info.FirstKey) < older.Next);
        if (!hasRecord)
        {
            return segments;
        }

        // The rows of history chunks are small, and each trim needs one.
        using RunWriter writer = new(_folder, _folder.Generation)
        {
            IsStream = true,
            CachesData = tree == (int)KeySpace.System,
        };
        if (segments is [.., var last]
            && (last.Info.Length < _folder.Sizes.SmallBytes || !older.Contains(last.Info.LastKey)))
        {
            Copy(last, older, writer);
            segments = segments[..^1];
        }

        for (; hasRecord; hasRecord = records.MoveNext() && bounds.Contains(records.Key))
        {
            writer.Add(records!.Key, records.Content);
        }

        return [.. segments, .. writer.Finish().Tables];
    }

    // Continues a small or truncated segment in a new file.
    private static void Copy(Table segment, StreamBounds kept, RunWriter writer)
    {
        using TableCursor records = new([segment], reverse: false, ReadMode.Uncached);
        bool hasRecord = records.Seek(StreamBounds.KeyOf(kept.First));
        for (; hasRecord && kept.Contains(records.Key); hasRecord = records.MoveNext())
        {
            if (Payload.HasAddress(records.Content))
            {
                writer.AddMoved(records.Key, records.Content, segment);
            }
            else
            {
                writer.Add(records.Key, records.Content);
            }
        }
    }
}
