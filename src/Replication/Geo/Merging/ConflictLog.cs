using Replication.Codecs;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Merging;

/// <summary>The newest conflicts. Conflict n has the rows 2n for the winner and 2n + 1 for the loser, because two
/// values may not fit one record. The limits are part of the format.</summary>
internal static class ConflictLog
{
    public const int MaxConflicts = 1000;
    public const int MaxBytes = 16 << 20;

    private const int PageBytes = 256 << 10;

    // Both values must fit one reply.
    private const int MaxValueBytes = 1 << 20;

    public static MergeProgress Add(
        IRevisionEngine engine, MergeProgress progress, ReadOnlySpan<byte> key, ConflictingWrite winner,
        ConflictingWrite loser)
    {
        (long id, long discarded) = (progress.Conflicts + 1, progress.DiscardedConflicts);
        long bytes = progress.ConflictBytes + Put(engine, 2 * id, key, winner) + Put(engine, (2 * id) + 1, [], loser);
        for (; id - discarded > MaxConflicts || bytes > MaxBytes; discarded++)
        {
            Row[] oldest;
            using (EngineSnapshot state = engine.CaptureApplied())
            {
                oldest = After(state, discarded).First();
            }

            bytes -= oldest.Sum(BytesOf);
            Array.ForEach(oldest, row => engine.DeleteRow(row.Key));
        }

        return progress with { Conflicts = id, DiscardedConflicts = discarded, ConflictBytes = bytes };
    }

    /// <summary>Reads a page of the conflicts after an id; empty at the end.</summary>
    public static MergeConflict[] Read(EngineSnapshot state, long after)
    {
        int bytes = 0;
        return
        [
            .. After(state, Math.Clamp(after, 0, long.MaxValue / 4))
                .TakeWhile((rows, at) => (bytes += rows.Sum(BytesOf)) <= PageBytes || at == 0)
                .Select(rows => new MergeConflict(
                    SystemRows.NumberOf(rows[0]) / 2, MergeRows.UserKeyOf(rows[0]), WriteOf(state, rows[0]),
                    WriteOf(state, rows[1]))),
        ];
    }

    private static IEnumerable<Row[]> After(EngineSnapshot state, long id) =>
        state.Rows(SystemTable.MergeConflicts, 2 * (id + 1)).Chunk(2);

    private static int BytesOf(Row row) => MergeRows.UserKeyOf(row).Length + row.ValueBytes;

    private static int Put(IRevisionEngine engine, long row, ReadOnlySpan<byte> key, ConflictingWrite write)
    {
        byte[] cluster = write.ClusterId.ToByteArray();
        KeyRevisions fields = new(
            LittleEndian.At(cluster, 0), LittleEndian.At(cluster, 1), write.Timestamp.Value,
            write.IsDelete ? -1 : write.Value.Length);
        ReadOnlyMemory<byte> value = write.Value[..Math.Min(write.Value.Length, MaxValueBytes)];
        engine.PutRow(SystemRows.KeyOf(SystemTable.MergeConflicts, row, key), fields, value);
        return key.Length + value.Length;
    }

    private static ConflictingWrite WriteOf(EngineSnapshot state, Row row)
    {
        Span<byte> fields = stackalloc byte[KeyRevisions.Bytes];
        row.Revisions.Write(fields);
        (_, _, long timestamp, long length) = row.Revisions;
        return new(new Guid(fields[..16]), new(timestamp), state.RecordOf(row).Value, IsDelete: length < 0)
        {
            IsTruncated = length > MaxValueBytes,
        };
    }
}
