using System.Buffers;
using Replication.Storage.Compaction;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Memtables;
using Replication.Storage.Tables;

namespace Replication.Kv.History;

/// <summary>Adds checkpointed history to the <see cref="StoredChangeIndex"/>, between compactions.</summary>
/// <remarks>A long history is always indexed. A short one is indexed only for a while after a past read, so that
/// stores which read no past state pay nothing.</remarks>
internal sealed class HistoryIndexer(ManifestStore store) : IIndexer
{
    private const int LongHistoryTables = 32;

    private long _wantedThrough;

    public bool IsWaiting { get; private set; }

    private TableSizes Sizes => store.Folder.Sizes;

    private long LongHistoryBytes => (long)LongHistoryTables * Sizes.TableBytes;

    /// <summary>Notes a read of the state at an offset. Thread-safe.</summary>
    public void PastWasRead(long offset, long endOffset)
    {
        if (endOffset - offset >= Sizes.TableBytes)
        {
            Volatile.Write(ref _wantedThrough, endOffset + LongHistoryBytes);
        }
    }

    public bool TryStep(PinnedManifest pinned, Action<int> beforeWrite)
    {
        Manifest manifest = pinned.Manifest;
        if (manifest.Metadata.IsEmpty)
        {
            return false;
        }

        var head = StoreHead.Decode(manifest.Metadata);
        TableTree index = manifest.Trees[Manifest.IndexTree];
        (long floor, long indexed) = (head.Start.Offset, Math.Max(manifest.IndexedOffset, head.Start.Offset));
        Table[] tables = [];
        IsWaiting = head.EndOffset - indexed >= Sizes.SmallBytes;
        if (IsWaiting && index.TopRuns < Sizes.TopRuns
            && (head.HistoryBytes >= LongHistoryBytes || head.EndOffset <= Volatile.Read(ref _wantedThrough)))
        {
            tables = Write(Sort(pinned, head, ref indexed), manifest.Generation, beforeWrite);
        }
        else if (floor == manifest.IndexFloor || index.Tables.All(table => table.Info.MeanOffset >= floor))
        {
            return false;
        }

        index = tables is [] ? index : index with { Runs = [new SortedRun(0, tables), .. index.Runs] };
        if (!store.Commit(current => current.Generation != manifest.Generation
            ? null
            : current.WithTree(Manifest.IndexTree, index) with { IndexFloor = floor, IndexedOffset = indexed }))
        {
            Array.ForEach(tables, table => table.Discard());
        }

        return true;
    }

    private Memtable Sort(PinnedManifest pinned, StoreHead head, ref long offset)
    {
        using EngineSnapshot state = new(new AppliedRows(pinned.Retain()).State, ReadMode.Uncached);
        HistoryReader history = new(state, head, new HistoryCache(maxIndexBytes: 0));
        Memtable rows = new();
        ArrayBufferWriter<byte> buffer = new();
        Span<byte> fields = stackalloc byte[Row.MaxFieldBytes];
        List<PastKey> changes = [];
        long end = Math.Min(head.EndOffset, offset + ((long)Sizes.TopRuns * Sizes.TableBytes));
        for (; offset < end && rows.Bytes < Sizes.TableBytes; changes.Clear())
        {
            offset = history.ReadKeys(offset, changes);
            foreach (PastKey change in changes)
            {
                ReadOnlySpan<byte> key = StoredChangeIndex.WriteKey(buffer, change.Key.Span, change.Offset);
                Span<byte> payload = Row.WriteFields(fields, 0, default, default, new(change.Length, 0, 0, 0));
                rows.Write(key, BloomFilter.HashOf(key), payload, default, isNew: true);
            }
        }

        return rows;
    }

    private Table[] Write(Memtable sorted, long generation, Action<int> beforeWrite)
    {
        using RunWriter writer = new(store.Folder, generation) { IsIndex = true, BeforeWrite = beforeWrite };
        using MemtableCursor rows = new(sorted, int.MaxValue, reverse: false);
        for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
        {
            writer.Add(rows.Key, rows.Content);
        }

        return writer.Finish().Tables;
    }
}
