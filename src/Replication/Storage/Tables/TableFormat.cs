using System.Buffers.Binary;
using System.IO.Hashing;
using K4os.Compression.LZ4;
using Replication.Storage.Caching;

namespace Replication.Storage.Tables;

/// <summary>A table file is a header and blocks. The header has a mark (4 bytes), the format version (2), the ids of
/// the compression and the encryption (1 each) and the file's number (8). A block has its content, a compression id
/// (1) and a checksum (8), which also covers the file's number and the block's offset.</summary>
internal static class TableFormat
{
    public const int Version = 1;
    public const int HeaderBytes = 16;
    public const int TrailerBytes = 1 + sizeof(ulong);
    public const int MaxBlockBytes = 32 << 20;
    public const int MaxFileBytes = 512 << 20;

    private const byte Plain = 0;
    private const byte Lz4 = 1;
    private const int MaxLz4Ratio = 255;

    public static byte[] HeaderOf(long number)
    {
        byte[] header = [.. "RTBL"u8, Version, 0, Lz4, Plain, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(8), number);
        return header;
    }

    /// <summary>Writes a block, compressed if that saves a quarter, and returns its length.</summary>
    public static int Encode(ReadOnlySpan<byte> content, Span<byte> frame, long number, int offset, bool compress)
    {
        int packed = compress && content.Length >= 64
            ? LZ4Codec.Encode(content, frame[sizeof(int)..(content.Length / 4 * 3)])
            : 0;
        int length = packed > 0 ? sizeof(int) + packed : content.Length;
        if (packed > 0)
        {
            BinaryPrimitives.WriteInt32LittleEndian(frame, content.Length);
        }
        else
        {
            content.CopyTo(frame);
        }

        frame[length++] = packed > 0 ? Lz4 : Plain;
        BinaryPrimitives.WriteUInt64LittleEndian(frame[length..], ChecksumOf(frame[..length], number, offset));
        return length + sizeof(ulong);
    }

    /// <summary>Tells whether a block with this content would be compressed.</summary>
    public static bool Compresses(ReadOnlySpan<byte> content)
    {
        byte[] frame = BlockBuffers.Rent(content.Length + TrailerBytes);
        int length = Encode(content, frame, number: 0, offset: 0, compress: true);
        BlockBuffers.Return(frame);
        return length < content.Length;
    }

    /// <summary>Verifies and decompresses a block in a rented array, which it takes over.</summary>
    /// <returns>A missing block if it is damaged.</returns>
    public static BlockLease Decode(byte[] rented, long number, BlockHandle handle)
    {
        int length = handle.Length - TrailerBytes;
        if (BinaryPrimitives.ReadUInt64LittleEndian(rented.AsSpan(length + 1))
            != ChecksumOf(rented.AsSpan(0, length + 1), number, handle.Offset))
        {
            return default;
        }

        if (rented[length] == Plain)
        {
            return BlockLease.OfRented(rented, length);
        }

        int plainBytes = BinaryPrimitives.ReadInt32LittleEndian(rented);
        if (rented[length] != Lz4 || length <= sizeof(int) || plainBytes is <= 0 or > MaxBlockBytes
            || plainBytes / MaxLz4Ratio > length)
        {
            return default;
        }

        byte[] plain = BlockBuffers.Rent(plainBytes);
        int decoded = LZ4Codec.Decode(rented.AsSpan(sizeof(int)..length), plain.AsSpan(0, plainBytes));
        BlockBuffers.Return(rented);
        return decoded == plainBytes ? BlockLease.OfRented(plain, plainBytes) : default;
    }

    /// <summary>Gets the checksum with which a block ends.</summary>
    public static ulong ChecksumIn(ReadOnlySpan<byte> block) =>
        BinaryPrimitives.ReadUInt64LittleEndian(block[^sizeof(ulong)..]);

    // XXH3's own seed would cost a new secret for each block.
    public static ulong ChecksumOf(ReadOnlySpan<byte> bytes, long number, int offset) =>
        XxHash3.HashToUInt64(bytes) ^ (ulong)((number << 32) + offset);
}
