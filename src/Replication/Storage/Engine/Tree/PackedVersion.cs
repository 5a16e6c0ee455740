using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Storage.Engine.Tree;

/// <summary>The in-memory encoding of a key whose only version is durable and has its value on disk.</summary>
/// <remarks>An entry is the key length, the key, one byte for the length of the rest, and then the version's numbers,
/// beginning with its address. Lengths and numbers are unsigned LEB128. The encoding is never stored or sent.</remarks>
internal static class PackedVersion
{
    /// <summary>The most bytes that an entry takes besides its key.</summary>
    public const int MaxOverheadBytes = 96;

    private const int SpaceBits = 2;

    /// <summary>Writes an entry and returns its length.</summary>
    public static int Write(KeyVersion version, Span<byte> entry)
    {
        int at = 0;
        Write(entry, ref at, version.KeyBytes);
        version.Key.CopyTo(entry[at..]);
        int lengthAt = at + version.KeyBytes;
        at = lengthAt + 1;
        KeyRevisions revisions = version.Revisions;
        foreach (long number in (ReadOnlySpan<long>)[
            version.Address, version.BytesBefore, ((long)version.ValueBytes << SpaceBits) | (long)version.Space,
            version.Index.Value, version.Timestamp.Value,
            revisions.Create, unchecked(revisions.Mod - revisions.Create), revisions.Changes, revisions.Lease])
        {
            Write(entry, ref at, number);
        }

        entry[lengthAt] = (byte)(at - lengthAt);
        return at;
    }

    /// <summary>Creates a new version object from the entry at an offset.</summary>
    public static KeyVersion Read(byte[] entries, int offset)
    {
        ArraySegment<byte> key = KeyAt(entries, offset);
        int at = key.Offset + key.Count + 1;
        (long address, long bytesBefore, long value) = (Next(entries, ref at), Next(entries, ref at),
            Next(entries, ref at));
        LogIndex index = new(Next(entries, ref at));
        HybridTimestamp timestamp = new(Next(entries, ref at));
        long create = Next(entries, ref at);
        return new KeyVersion(key.ToArray(), (int)(value >> SpaceBits), index, timestamp)
        {
            Address = address,
            BytesBefore = bytesBefore,
            Space = (KeySpace)(value & ((1 << SpaceBits) - 1)),
            Revisions = new(
                create, unchecked(create + Next(entries, ref at)), Next(entries, ref at), Next(entries, ref at)),
            IsUnlisted = true,
        };
    }

    public static ArraySegment<byte> KeyAt(byte[] entries, int offset)
    {
        int length = (int)Next(entries, ref offset);
        return new ArraySegment<byte>(entries, offset, length);
    }

    public static long AddressAt(byte[] entries, int offset)
    {
        int at = EndOfKey(entries, offset) + 1;
        return Next(entries, ref at);
    }

    public static ReadOnlySpan<byte> EntryAt(byte[] entries, int offset)
    {
        int at = EndOfKey(entries, offset);
        return entries.AsSpan(offset..(at + entries[at]));
    }

    private static int EndOfKey(byte[] entries, int offset)
    {
        int length = (int)Next(entries, ref offset);
        return offset + length;
    }

    private static void Write(Span<byte> entry, ref int at, long number)
    {
        ulong rest = unchecked((ulong)number);
        for (; rest >= 0x80; rest >>= 7)
        {
            entry[at++] = (byte)((rest & 0x7F) | 0x80);
        }

        entry[at++] = (byte)rest;
    }

    private static long Next(byte[] entries, ref int at)
    {
        long number = 0;
        for (int shift = 0; ; shift += 7)
        {
            byte next = entries[at++];
            number |= (long)(next & 0x7F) << shift;
            if (next < 0x80)
            {
                return number;
            }
        }
    }
}
