using System.Buffers;
using System.Buffers.Binary;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.History;

/// <summary>The rows of <see cref="KeySpace.Changes"/>, which index the history by key and offset.</summary>
/// <remarks>A row's key is the user key with 255 after each zero byte, two zero bytes, and the big-endian offset of the
/// key's previous state. So rows sort by user key first. The row's first number is the length of that state.</remarks>
internal static class StoredChangeIndex
{
    // A key with more changes is cheaper to seek in than to walk.
    private const int MaxWalkedChanges = 32;

    public static ReadOnlySpan<byte> WriteKey(ArrayBufferWriter<byte> buffer, ReadOnlySpan<byte> key, long offset)
    {
        Span<byte> row = buffer.GetSpan((2 * key.Length) + 2 + sizeof(long));
        int length = 0;
        foreach (byte each in key)
        {
            (row[length], row[length + 1]) = (each, byte.MaxValue);
            length += each == 0 ? 2 : 1;
        }

        row.Slice(length, 2).Clear();
        BinaryPrimitives.WriteInt64BigEndian(row[(length + 2)..], offset);
        return row[..(length + 2 + sizeof(long))];
    }

    /// <summary>Lists the keys of a range that changed after an offset, each with its first such change.</summary>
    public static IEnumerable<PastKey> FirstChanges(EngineSnapshot state, long after, KeyRange range, bool reverse)
    {
        byte[] end = range.To.IsEmpty ? [] : KeyOf(range.To.Span, 0);
        using Cursor rows = state.OpenCursor(KeySpace.Changes, KeyOf(range.From.Span, after + 1), end, reverse);
        for (bool hasRow = rows.Seek(default); hasRow;)
        {
            byte[] prefix = rows.Key[..^sizeof(long)].ToArray();
            byte[] key = UserKeyOf(prefix);
            PastKey? first = null;
            for (int walked = 0; hasRow && rows.Key.StartsWith(prefix); walked++)
            {
                if (walked == MaxWalkedChanges)
                {
                    first = FirstChange(state, after, key);
                    hasRow = rows.Seek(KeyOf(key, reverse ? 0 : long.MaxValue));
                    break;
                }

                first = TableInfo.OffsetIn(rows.Key) > after && (reverse || first is null) ? Read(rows, key) : first;
                hasRow = rows.MoveNext();
            }

            if (first is { } change)
            {
                yield return change;
            }
        }
    }

    private static PastKey? FirstChange(EngineSnapshot state, long after, byte[] key)
    {
        using Cursor rows = state.OpenCursor(KeySpace.Changes, KeyOf(key, after + 1), KeyOf(key, long.MaxValue));
        return rows.Seek(default) ? Read(rows, key) : null;
    }

    private static PastKey Read(Cursor rows, byte[] key)
    {
        Row row = new(KeySpace.Changes, key, rows.Content.ToArray(), isBorrowed: false);
        return new PastKey(key, TableInfo.OffsetIn(rows.Key), (int)row.Revisions.Create);
    }

    private static byte[] KeyOf(ReadOnlySpan<byte> key, long offset) => WriteKey(new(), key, offset).ToArray();

    private static byte[] UserKeyOf(byte[] prefix)
    {
        List<byte> key = new(prefix.Length);
        for (int at = 0; at < prefix.Length - 2; at += prefix[at] == 0 ? 2 : 1)
        {
            key.Add(prefix[at]);
        }

        return [.. key];
    }
}
