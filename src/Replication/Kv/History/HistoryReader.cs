using Replication.Codecs;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.History;

/// <summary>Reads the history stream of one open snapshot. May read the disk.</summary>
internal sealed class HistoryReader(EngineSnapshot state, StoreHead head, HistoryCache cache)
{
    // A slow watcher of one key must not keep a larger revision in memory.
    private const int MaxSharedBytes = 4 << 20;

    /// <summary>Finds the last revision that satisfies a condition which holds for a prefix of the history.</summary>
    /// <returns>Its mark; the head's start if no retained revision does.</returns>
    public HistoryMark FindLast(Func<HistoryMark, bool> condition)
    {
        HistoryMark found = head.Start;
        (long low, long high) = (found.Offset / head.ChunkBytes, head.TailChunk - 1);

        // Most readers are near the end, so the binary search starts there.
        for (long chunk = high; low <= high; chunk = (low + high) / 2)
        {
            HistoryMark mark = MarkOfChunk(chunk);
            (found, low, high) = condition(mark) ? (mark, chunk + 1, high) : (found, low, chunk - 1);
        }

        while (found.Offset < head.EndOffset && ReadHeader(found.Offset, out _) is var next && condition(next))
        {
            found = next;
        }

        return found;
    }

    /// <summary>Reads whole revisions after a position, and advances the position past them.</summary>
    public List<KeyValueChange> ReadChanges(ref HistoryMark position, ChangeQuery query)
    {
        List<KeyValueChange> changes = [];
        long end = Math.Min(head.EndOffset, position.Offset + query.MaxBytes);
        while (position.Offset < end)
        {
            long offset = position.Offset + ChangeRecord.RevisionHeaderBytes;
            position = ReadHeader(position.Offset, out LogIndex index);
            ReadOnlyMemory<byte> shared = ReadShared(offset, (int)(position.Offset - offset));
            for (long at = offset; at < position.Offset;)
            {
                ChangeRecord record = shared.IsEmpty ? ReadThroughKey(at) : new(shared[(int)(at - offset)..]);
                if (query.Range.Contains(record.Key.Span))
                {
                    record = shared.IsEmpty ? new(Copy(at, record.NeededBytes(query.IncludePrevious))) : record;
                    changes.Add(record.ToChange(position, index, head, query.IncludePrevious));
                }

                at += record.Length;
            }
        }

        return changes;
    }

    /// <summary>Reads the changes of a range between two offsets of one revision. They keep no other history in
    /// memory.</summary>
    public IEnumerable<KeyValueChange> CopyChanges(
        long revisionOffset, long from, long to, KeyRange range, bool includePrevious)
    {
        HistoryMark mark = ReadHeader(revisionOffset, out LogIndex index);
        while (from < to)
        {
            ChangeRecord record = ReadThroughKey(from);
            if (range.Contains(record.Key.Span))
            {
                yield return new ChangeRecord(Copy(from, record.NeededBytes(includePrevious)))
                    .ToChange(mark, index, head, includePrevious);
            }

            from += record.Length;
        }
    }

    /// <summary>Gets indexes that cover the history from an offset to its end, oldest first. They have at least the
    /// first <paramref name="limit"/> keys of a range that have changed.</summary>
    public IEnumerable<ChangeIndex> IndexesFrom(long offset, KeyRange range, bool reverse = false, int limit = 1)
    {
        cache.Indexer?.PastWasRead(offset, head.EndOffset);
        cache.DropIndexesBefore(Math.Max(head.Start.Offset, state.IndexedOffset));
        if (offset < state.IndexedOffset)
        {
            List<PastKey> changes = [.. StoredChangeIndex.FirstChanges(state, offset, range, reverse).Take(limit)];
            offset = state.IndexedOffset;
            yield return new ChangeIndex(changes, offset);
        }

        while (offset < head.EndOffset)
        {
            long chunk = offset / head.ChunkBytes;
            ChangeIndex index = chunk == head.TailChunk
                ? BuildIndex(offset, head.EndOffset)
                : cache.FindIndex(offset) ?? cache.AddIndex(offset, BuildIndex(offset, MarkOfChunk(chunk).Offset));
            yield return index;
            offset = index.EndOffset;
        }
    }

    /// <summary>Indexes the revisions from an offset through the one that reaches another.</summary>
    public ChangeIndex BuildIndex(long offset, long end)
    {
        List<PastKey> keys = [];
        while (offset < end)
        {
            offset = ReadKeys(offset, keys);
        }

        return new ChangeIndex(keys, offset);
    }

    /// <summary>Adds the keys of the revision at an offset to a list, and returns the offset of the next.</summary>
    public long ReadKeys(long offset, List<PastKey> keys)
    {
        long end = ReadHeader(offset, out _).Offset;
        bool isLarge = end - offset > StoreHead.MaxChunkBytes;
        for (offset += ChangeRecord.RevisionHeaderBytes; offset < end;)
        {
            // A key that is not copied keeps its chunk in memory.
            ChangeRecord record = ReadThroughKey(offset);
            ReadOnlyMemory<byte> key = isLarge ? record.Key.ToArray() : record.Key;
            keys.Add(new PastKey(key, offset + record.PreviousAt, record.PreviousBytes));
            offset += record.Length;
        }

        return end;
    }

    /// <summary>Reads bytes of the stream. They never change and stay valid.</summary>
    public ReadOnlyMemory<byte> Read(long offset, int length)
    {
        (long chunk, long at) = Math.DivRem(offset, head.ChunkBytes);
        return at + length <= head.ChunkBytes ? ReadChunk(chunk).Slice((int)at, length) : Copy(offset, length);
    }

    private byte[] Copy(long offset, int length)
    {
        (long chunk, long at) = Math.DivRem(offset, head.ChunkBytes);
        byte[] bytes = GC.AllocateUninitializedArray<byte>(length);
        for (int done = 0; done < length; chunk++, at = 0)
        {
            int count = Math.Min(length - done, head.ChunkBytes - (int)at);
            ReadChunk(chunk).Slice((int)at, count).CopyTo(bytes.AsMemory(done));
            done += count;
        }

        return bytes;
    }

    // Reads the changes of a revision; empty if they are so large that they must be read one by one.
    private ReadOnlyMemory<byte> ReadShared(long offset, int length) =>
        length > MaxSharedBytes ? default
        : length <= StoreHead.MaxChunkBytes ? Read(offset, length)
        : cache.FindLarge(offset) ?? cache.AddLarge(offset, Read(offset, length));

    private ChangeRecord ReadThroughKey(long offset) =>
        new(Read(offset, new ChangeRecord(Read(offset, ChangeRecord.HeaderBytes)).KeyEnd));

    /// <summary>Reads the mark of the revision that begins at an offset.</summary>
    public HistoryMark ReadHeader(long offset, out LogIndex index)
    {
        ReadOnlySpan<byte> header = Read(offset, ChangeRecord.RevisionHeaderBytes).Span;
        index = new LogIndex(LittleEndian.At(header, 3));
        return ChangeRecord.ReadMark(header);
    }

    private HistoryMark MarkOfChunk(long chunk) => SystemRows.MarkOf(state.Row(SystemTable.History, chunk));

    private ReadOnlyMemory<byte> ReadChunk(long chunk) =>
        chunk == head.TailChunk ? head.Tail : cache.FindChunk(chunk) ?? LoadChunk(chunk);

    // A purge puts zeros before the start, where the reader of an older snapshot still needs the history.
    private ReadOnlyMemory<byte> LoadChunk(long chunk)
    {
        ReadOnlyMemory<byte> bytes = state.RecordOf(state.Row(SystemTable.History, chunk)!.Value).Value;
        return head.PurgeIndex > 0 && chunk == head.FirstChunk ? bytes : cache.AddChunk(chunk, bytes);
    }
}
