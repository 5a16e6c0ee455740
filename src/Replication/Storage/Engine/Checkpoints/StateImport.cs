using System.Buffers;
using Replication.Errors;
using Replication.Hosting;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Writes a logical state as the bottom level and the segments of a new manifest, in constant memory.
/// </summary>
internal static class StateImport
{
    /// <summary>Writes the files, and commits nothing.</summary>
    /// <param name="folder">Where to.</param>
    /// <param name="manifest">The new state without its rows.</param>
    /// <param name="records">The rows, by key space and then by key.</param>
    /// <param name="isLog">Whether user keys are the records of a log. History is always a stream.</param>
    public static Manifest Write(TableFolder folder, Manifest manifest, IEnumerable<KeyValueRecord> records, bool isLog)
    {
        ArrayBufferWriter<byte> payload = new();
        using IEnumerator<KeyValueRecord> source = records.GetEnumerator();
        for (bool hasRecord = source.MoveNext(); hasRecord;)
        {
            KeySpace space = source.Current.Space;
            Invariant.Check(ReferenceEquals(manifest.Trees[(int)space], TableTree.Empty), "a key space comes once");
            using RunWriter rows = new(folder, manifest.Generation);
            using RunWriter stream = new(folder, manifest.Generation) { IsStream = true };
            bool hasStream = isLog || space == KeySpace.System;
            StreamBounds bounds = default;
            (long keys, long keyBytes, long valueBytes, long recordBytes, int largest) = (0, 0, 0, 0, 0);
            for (; hasRecord && source.Current is var record && record.Space == space; hasRecord = source.MoveNext())
            {
                long position = StreamBounds.PositionOf(record.Key.Span);
                if (hasStream && bounds.Accepts(position))
                {
                    stream.Add(record.Key.Span, Encode(record, payload));
                    (bounds, recordBytes) = (bounds.Through(position), recordBytes + record.Value.Length);
                    continue;
                }

                rows.Add(record.Key.Span, Encode(record, payload));
                keys++;
                keyBytes += record.Key.Length;
                valueBytes += record.Value.Length;
                largest = space == KeySpace.System ? 0 : Math.Max(largest, record.Value.Length);
            }

            (Table[] tables, Table[] valueFiles) = rows.Finish();
            TableTree tree = new()
            {
                Runs = tables is [] ? [] : [new SortedRun(TableTree.BottomLevel, tables)],
                Segments = stream.Finish().Tables,
                Bounds = bounds,
                Counts = new(keys, keyBytes, valueBytes, recordBytes),
            };
            manifest = manifest.WithTree((int)space, tree) with
            {
                ValueFiles = [.. manifest.ValueFiles, .. valueFiles],
                LargestValueBytes = Math.Max(manifest.LargestValueBytes, largest),
            };
        }

        return manifest;
    }

    private static ReadOnlySpan<byte> Encode(scoped in KeyValueRecord record, ArrayBufferWriter<byte> payload)
    {
        payload.ResetWrittenCount();
        Span<byte> buffer = payload.GetSpan(Row.MaxFieldBytes);
        payload.Advance(
            Row.WriteFields(buffer, record.Value.Length, record.Version, record.Timestamp, record.Revisions).Length);
        payload.Write(record.Value.Span);
        return payload.WrittenSpan;
    }
}
