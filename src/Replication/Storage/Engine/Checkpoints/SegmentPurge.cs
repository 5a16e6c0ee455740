using Replication.Storage.Caching;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Rewrites the few segments that share a file with trimmed records, in the first checkpoint of a purge.
/// </summary>
/// <param name="folder">Where to.</param>
/// <param name="frozen">The state of the checkpoint.</param>
/// <param name="copy">Copies a range of a segment's records, with their values.</param>
internal sealed class SegmentPurge(TableFolder folder, EngineState frozen, Action<Table, StreamBounds, RunWriter> copy)
{
    public Table[] Rewrite(Table[] segments, int tree)
    {
        StreamBounds bounds = frozen[tree].Bounds;
        int discardedBytes = tree == (int)KeySpace.System ? frozen.Metadata?.DiscardedBytes ?? 0 : 0;
        HashSet<long> shared = [.. SharedValueFiles(segments)];
        return [.. segments.SelectMany((segment, at) => Clean(segment, at == 0 ? discardedBytes : 0))];

        Table[] Clean(Table segment, int zeros) =>
            zeros == 0 && bounds.Contains(segment.Info.FirstKey) && bounds.Contains(segment.Info.LastKey)
            && !Array.Exists(segment.Info.ValueUses, use => shared.Contains(use.File))
                ? [segment]
                : Replace(segment, bounds, zeros);
    }

    // Payload files are filled in the order of the records. So a trimmed record can only be in one that the first
    // segment uses, or in the earliest that the others use.
    private static IEnumerable<long> SharedValueFiles(Table[] segments) =>
        segments.Take(1).SelectMany(segment => segment.Info.ValueUses)
            .Concat(segments.Skip(1).SelectMany(segment => segment.Info.ValueUses).Take(1)).Select(use => use.File);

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
