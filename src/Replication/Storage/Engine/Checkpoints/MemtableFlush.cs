using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Payloads;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Writes frozen memtables as tables and segments, for a checkpoint or a spill.</summary>
/// <param name="folder">Where to.</param>
/// <param name="frozen">The state, which does not change meanwhile.</param>
/// <param name="counts">Its rows, by tree.</param>
internal sealed class MemtableFlush(TableFolder folder, EngineState frozen, RowCounts[] counts)
{
    private readonly SpilledTables _spilled = frozen.Spilled ?? SpilledTables.None;
    private Table[] _valueFiles = [];

    /// <inheritdoc cref="RunWriter.BeforeWrite"/>
    public Action<int>? BeforeWrite { get; init; }

    /// <summary>Gets the records that a checkpoint need not write again.</summary>
    public PayloadAdoption? Payloads { get; init; }

    /// <summary>Adds the memtables to what the state has spilled, and commits nothing.</summary>
    public SpilledTables Spill() => Write(tree => WriteRecords(_spilled.Trees[tree].Segments, tree));

    /// <summary>Commits the memtables and the spilled tables as the checkpoint of a whole entry.</summary>
    public void Run(ManifestStore store, LogId id, Func<Table[]> writeAttachment, int largestValueBytes)
    {
        using PinnedManifest pinned = store.Pin();
        _valueFiles = pinned.Manifest.ValueFiles;
        long purgeIndex = frozen.Metadata?.PurgeIndex ?? 0;
        SegmentPurge? purge = purgeIndex == pinned.Manifest.PurgeIndex ? null : new(folder, frozen, _valueFiles, Copy);
        SpilledTables written = Write(tree =>
        {
            Table[] segments = WriteStream(pinned.Manifest.Trees[tree].Segments, tree);
            return purge?.Rewrite(segments, tree) ?? segments;
        });
        Table[] attached = writeAttachment();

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
            PurgeIndex = purgeIndex,
            ValueFiles = [.. current.ValueFiles, .. written.ValueFiles, .. Payloads?.Adopted ?? []],
            Trees =
            [
                .. current.Trees.Select((tree, index) => tree with
                {
                    Runs = [.. written.Trees[index].Runs, .. tree.Runs],
                    Segments = written.Trees[index].Segments,
                    Bounds = frozen[index].Bounds,
                    Counts = counts[index],
                }),
            ],
        });
    }

    private SpilledTables Write(Func<int, Table[]> writeSegments)
    {
        IEnumerable<int> trees = Enumerable.Range(0, Manifest.TreeCount);
        Table[][] segments = [.. trees.Select(writeSegments)];
        (Table[] Tables, Table[] ValueFiles)[] rows = [.. trees.Select(WriteRows)];
        return new([.. trees.Select(TreeOf)], [.. _spilled.ValueFiles, .. rows.SelectMany(run => run.ValueFiles)]);

        TableTree TreeOf(int tree) =>
            new() { Runs = _spilled.RunsWith(tree, rows[tree].Tables), Segments = segments[tree] };
    }

    private (Table[] Tables, Table[] ValueFiles) WriteRows(int tree)
    {
        if (frozen[tree].Rows is not ({ } memtable, int writes))
        {
            return ([], []);
        }

        using RunWriter writer = new(folder, folder.Generation)
        {
            BeforeWrite = BeforeWrite,
            CachesData = tree < Manifest.UncountedTree && folder.Cache.CanHold(counts[tree].RowBytes),
            BuildsHashIndex = tree < Manifest.UncountedTree && folder.Cache.CanIndex(counts[tree].RowBytes),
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

    private Table[] WriteStream(Table[] durable, int tree)
    {
        StreamBounds bounds = frozen[tree].Bounds;
        if (Within(_spilled.Trees[tree].Segments, bounds) is not [_, ..] spilled)
        {
            return WriteRecords(durable, tree);
        }

        Table[] newer = WriteRecords(spilled, tree);
        StreamBounds kept = bounds with { Next = StreamBounds.PositionOf(newer[0].Info.FirstKey) };
        durable = Within(durable, kept);
        if (durable is [.., var truncated] && !kept.Contains(truncated.Info.LastKey))
        {
            using RunWriter writer = new(folder, folder.Generation) { IsStream = true };
            Copy(truncated, kept, writer);
            durable = [.. durable[..^1], .. writer.Finish().Tables];
        }

        return [.. durable, .. newer];
    }

    private Table[] WriteRecords(Table[] segments, int tree)
    {
        StreamBounds bounds = frozen[tree].Bounds;
        RecordView records = frozen[tree].Records;
        (long first, long next) = (Math.Max(bounds.First, records.First), Math.Min(bounds.Next, records.Next));
        bool hasRecord = first < next;
        StreamBounds older = hasRecord ? bounds with { Next = first } : bounds;
        segments = Within(segments, older);
        if (!hasRecord)
        {
            return segments;
        }

        // The rows of history chunks are small, and each trim needs one.
        using RunWriter writer = new(folder, folder.Generation)
        {
            IsStream = true,
            BeforeWrite = BeforeWrite,
            CachesData = tree == (int)KeySpace.System,
        };
        if (segments is [.., var last]
            && (last.Info.Length + last.Info.ValueUses.Sum(use => use.Bytes) < folder.Sizes.SmallBytes
                || !older.Contains(last.Info.LastKey)))
        {
            Copy(last, older, writer);
            segments = segments[..^1];
        }

        Span<byte> key = stackalloc byte[StreamBounds.KeyBytes];
        for (long position = first; position < next; position++)
        {
            (ReadOnlyMemory<byte> fields, ReadOnlyMemory<byte> value) = records.Memtable![position];
            StreamBounds.WriteKey(key, position);
            if (Payloads?.Locate(position, new(Payload.VersionOf(fields.Span)), _valueFiles) is { } address)
            {
                writer.AddAt(key, fields.Span, address);
            }
            else
            {
                writer.Add(key, fields.Span, value.Span);
            }
        }

        return [.. segments, .. writer.Finish().Tables];
    }

    private static Table[] Within(Table[] segments, StreamBounds older) =>
        Array.FindAll(segments, segment => older.Count > 0
            && StreamBounds.PositionOf(segment.Info.LastKey) >= older.First
            && StreamBounds.PositionOf(segment.Info.FirstKey) < older.Next);

    // Continues a small or truncated segment in a new file.
    private void Copy(Table segment, StreamBounds kept, RunWriter writer)
    {
        using TableCursor records = new([segment], reverse: false, ReadMode.Uncached);
        Table source = segment;
        bool hasRecord = records.Seek(StreamBounds.KeyOf(kept.First));
        for (; hasRecord && kept.Contains(records.Key); hasRecord = records.MoveNext())
        {
            if (Payload.HasAddress(records.Content))
            {
                long file = ValueAddress.AtEndOf(records.Content).File;
                source = source.Info.Number == file ? source
                    : _valueFiles.Prepend(segment).First(each => each.Info.Number == file);
                writer.AddMoved(records.Key, records.Content, source);
            }
            else
            {
                writer.Add(records.Key, records.Content);
            }
        }
    }
}
