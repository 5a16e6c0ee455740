using System.Buffers.Binary;
using Replication.Codecs;

namespace Replication.Storage.Tables;

/// <summary>What the data blocks of a table must hold.</summary>
internal enum TableContent : byte
{
    /// <summary>Whatever this process wrote, which the checksums prove.</summary>
    Trusted,
    Rows,
    Records,
    Attachment,
}

internal enum BlockKind : byte
{
    Value,
    Filter,
    Index,
    Data,
}

/// <summary>Checks the structure of a block when it is read from a file that may have come from a peer. Code that
/// uses the block afterwards needs no checks of its own.</summary>
internal static class BlockCheck
{
    private const int RevisionFields = 4;

    public static bool IsValid(ReadOnlySpan<byte> bytes, BlockKind kind, TableContent content, TableInfo table)
    {
        if (kind is BlockKind.Value or BlockKind.Filter)
        {
            return kind == BlockKind.Value || bytes.Length == table.Filter.PageBytes;
        }

        long count = bytes.Length < sizeof(int) ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(bytes[^sizeof(int)..]);
        long entriesEnd = bytes.Length - ((count + 2) * sizeof(int));
        if (count == 0 || entriesEnd <= 0)
        {
            return false;
        }

        Block block = new(bytes);
        ReadOnlySpan<byte> previous = default;
        int start = 0;
        for (int i = 1; i <= count; i++)
        {
            int end = block.OffsetOf(i);
            int payloadAt = start + Block.KeyAt + Block.KeyBytesOf(bytes[start..]);
            if (end <= payloadAt || end > entriesEnd)
            {
                return false;
            }

            ReadOnlySpan<byte> key = bytes[(start + Block.KeyAt)..payloadAt];
            ReadOnlySpan<byte> payload = bytes[payloadAt..end];
            if (key.SequenceCompareTo(previous) <= 0
                || !(kind == BlockKind.Index ? payload.Length == BlockHandle.Bytes : IsRow(payload, content, table)))
            {
                return false;
            }

            previous = key;
            start = end;
        }

        return block.OffsetOf(0) == 0 && start == entriesEnd && previous.SequenceCompareTo(table.LastKey) <= 0
            && (kind == BlockKind.Index || Block.KeyOf(bytes).SequenceCompareTo(table.FirstKey) >= 0);
    }

    /// <summary>Tells whether a block keeps to the key range that an entry of an index block gives it.</summary>
    public static bool IsWithin(Block block, Block index, int at) =>
        Block.KeyOf(block[0]).SequenceCompareTo(Block.KeyOf(index[at])) >= 0
        && (at + 1 == index.Count
            || Block.KeyOf(block[block.Count - 1]).SequenceCompareTo(Block.KeyOf(index[at + 1])) < 0);

    private static bool IsRow(ReadOnlySpan<byte> payload, TableContent content, TableInfo table)
    {
        if (content == TableContent.Attachment)
        {
            return payload is [Payload.WithValue, 0, ..];
        }

        if (payload[0] is not (Payload.WithValue or Payload.WithAddress))
        {
            return content == TableContent.Rows && payload is [0];
        }

        // The value's length and the version, the timestamp, and the revisions.
        int at = SkipVarints(payload, SkipVarints(payload, 1, 2) + sizeof(long), RevisionFields);
        int size = at > payload.Length ? -1 : Payload.ValueBytes(payload);
        if (size is < 0 or > TableFormat.MaxBlockBytes)
        {
            return false;
        }

        return Payload.HasAddress(payload)
            ? payload.Length - at == ValueAddress.Bytes && IsListed(ValueAddress.AtEndOf(payload), content, table)
            : payload.Length - at == size;
    }

    private static bool IsListed(in ValueAddress value, TableContent content, TableInfo table)
    {
        if (value.Block.Length is < TableFormat.TrailerBytes or > TableFormat.MaxBlockBytes)
        {
            return false;
        }

        // The uses are sorted and not empty, so this finds the place just before the file's.
        int at = ~table.ValueUses.AsSpan().BinarySearch((value.File, 0L));
        return (content == TableContent.Records && value.File == table.Number)
            || (at < table.ValueUses.Length && table.ValueUses[at].File == value.File);
    }

    // Returns a position past the end if they are malformed.
    private static int SkipVarints(ReadOnlySpan<byte> bytes, int at, int count)
    {
        for (int length = 1; count > 0; at++)
        {
            if (at >= bytes.Length || length > Varint.MaxBytes)
            {
                return bytes.Length + 1;
            }

            (count, length) = bytes[at] < 0x80 ? (count - 1, 1) : (count, length + 1);
        }

        return at;
    }
}
