using Replication.Storage.Caching;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Rewrites the few segments that share a file with values of no record, in the first checkpoint of a
/// purge.</summary>
/// <param name="folder">Where to.</param>
/// <param name="frozen">The state of the checkpoint.</param>
/// <param name="valueFiles">The value files of the durable manifest.</param>
/// <param name="copy">Copies a range of a segment's records, with their values.</param>
internal sealed class SegmentPurge(
    TableFolder folder, EngineState frozen, Table[] valueFiles, Action<Table, StreamBounds, RunWriter> copy)
{
    // More than the zeros that end a flush.
    private const int MaxPaddingBytes = 128 << 10;

    public Table[] Rewrite(Table[] segments, int tree)
    {
        StreamBounds bounds = frozen[tree].Bounds;
        int discardedBytes = tree == (int)KeySpace.System ? frozen.Metadata?.DiscardedBytes ?? 0 : 0;
        HashSet<long> shared = SharedValueFiles(Array.FindAll(segments, each => each.UsesValueFiles), bounds);
        return [.. segments.SelectMany((segment, at) => Clean(segment, at == 0 ? discardedBytes : 0))];

        Table[] Clean(Table segment, int zeros) =>
            zeros == 0 && bounds.Contains(segment.Info.FirstKey) && bounds.Contains(segment.Info.LastKey)
            && !Array.Exists(segment.Info.ValueUses, use => shared.Contains(use.File))
                ? [segment]
                : Replace(segment, bounds, zeros);
    }

    private static bool IsPadding(Table file, int from, int to)
    {
        if (from >= to || to - from > MaxPaddingBytes)
        {
            return from == to;
        }

        byte[] gap = new byte[to - from];
        file.ReadUnverified(from, gap);
        return !gap.ContainsAnyExcept((byte)0);
    }

    private static void CopyFirst(Table segment, long position, int zeros, RunWriter writer)
    {
        using TableCursor records = new([segment], reverse: false, ReadMode.Uncached);
        records.Seek(StreamBounds.KeyOf(position));
        byte[] payload = records.Content.ToArray();
        if (Payload.HasAddress(payload))
        {
            // The history's segments hold their own values.
            using BlockLease value = segment.Read(ValueAddress.AtEndOf(payload).Block, ReadMode.Uncached);
            payload = [Payload.WithValue, .. payload.AsSpan(1..^ValueAddress.Bytes), .. value.Bytes];
        }

        Array.Clear(payload, payload.Length - Payload.ValueBytes(payload), zeros);
        writer.Add(records.Key, payload);
    }

    // A payload file has its values in the order of the records. Anything between them but zeros belongs to a record
    // that was trimmed, or to an append that was repeated or refused.
    private HashSet<long> SharedValueFiles(Table[] segments, StreamBounds bounds)
    {
        Dictionary<long, Table> files = valueFiles.ToDictionary(file => file.Info.Number);
        Dictionary<Table, int> ends = [];
        HashSet<long> shared = [];
        using TableCursor records = new(segments, reverse: false, ReadMode.Uncached);
        bool hasRecord = records.Seek(StreamBounds.KeyOf(bounds.First));
        for (; hasRecord && bounds.Contains(records.Key); hasRecord = records.MoveNext())
        {
            if (Payload.HasAddress(records.Content) && ValueAddress.AtEndOf(records.Content) is var value
                && files.TryGetValue(value.File, out Table? file))
            {
                if (!IsPadding(file, ends.GetValueOrDefault(file, TableFormat.HeaderBytes), value.Block.Offset))
                {
                    shared.Add(value.File);
                }

                ends[file] = value.Block.Offset + value.Block.Length;
            }
        }

        shared.UnionWith(
            ends.Where(end => !IsPadding(end.Key, end.Value, end.Key.Info.Length)).Select(end => end.Key.Info.Number));
        return shared;
    }

    private Table[] Replace(Table segment, StreamBounds bounds, int zeros)
    {
        using RunWriter writer = new(folder, folder.Generation) { IsStream = true };
        if (zeros > 0)
        {
            CopyFirst(segment, bounds.First, zeros, writer);
            bounds = bounds with { First = bounds.First + 1 };
        }

        copy(segment, bounds, writer);

        // This deletes a segment that the same checkpoint has written, which nothing pins.
        segment.Retain();
        segment.Release();
        return writer.Finish().Tables;
    }
}
