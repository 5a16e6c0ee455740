using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Caching;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Payloads;

/// <summary>A large value of an entry, and the block of a payload file that holds it.</summary>
/// <param name="At">Its offset in the entry's payload.</param>
/// <param name="Length">Its size there.</param>
/// <param name="Block">The block, which may be compressed.</param>
/// <param name="Checksum">The block's checksum. It tells the block from that of a later file with the same name.
/// </param>
internal readonly record struct StoredValue(int At, int Length, BlockHandle Block, ulong Checksum);

/// <summary>An entry's payload whose large values are in a payload file.</summary>
/// <remarks>Encoded as the file's generation and number (8 bytes each), the number of values (4), each
/// <see cref="StoredValue"/> (4, 4, 8 and 8), and the other bytes of the payload.</remarks>
internal sealed record SplitPayload(PayloadName File, StoredValue[] Values, ReadOnlyMemory<byte> Rest)
{
    private const int HeadBytes = (2 * sizeof(long)) + sizeof(int);
    private const int ValueBytes = (2 * sizeof(int)) + BlockHandle.Bytes + sizeof(ulong);

    /// <summary>Gets the size of the whole payload.</summary>
    public int Length => Rest.Length + Values.Sum(value => value.Length);

    /// <summary>Encodes into pooled memory, which the caller releases.</summary>
    public static ReadOnlyMemory<byte> Encode(PayloadName file, StoredValue[] values, ReadOnlySpan<byte> payload)
    {
        int restBytes = payload.Length - values.Sum(value => value.Length);
        Memory<byte> memory = PooledBuffer.Rent(HeadBytes + (values.Length * ValueBytes) + restBytes);
        Span<byte> encoded = memory.Span;
        BinaryPrimitives.WriteInt64LittleEndian(encoded, file.Generation);
        BinaryPrimitives.WriteInt64LittleEndian(encoded[8..], file.Number);
        BinaryPrimitives.WriteInt32LittleEndian(encoded[16..], values.Length);
        Span<byte> list = encoded[HeadBytes..];
        Span<byte> rest = encoded[^restBytes..];
        int end = 0;
        foreach (StoredValue value in values)
        {
            BinaryPrimitives.WriteInt32LittleEndian(list, value.At);
            BinaryPrimitives.WriteInt32LittleEndian(list[4..], value.Length);
            value.Block.Write(list[8..]);
            BinaryPrimitives.WriteUInt64LittleEndian(list[16..], value.Checksum);
            payload[end..value.At].CopyTo(rest);
            list = list[ValueBytes..];
            rest = rest[(value.At - end)..];
            end = value.At + value.Length;
        }

        payload[end..].CopyTo(rest);
        return memory;
    }

    /// <exception cref="ReplicationException">It is malformed.</exception>
    public static SplitPayload Decode(GroupId group, ReadOnlySpan<byte> encoded)
    {
        int count = encoded.Length < HeadBytes ? 0 : BinaryPrimitives.ReadInt32LittleEndian(encoded[16..]);
        Require(count > 0 && count <= (encoded.Length - HeadBytes) / ValueBytes);
        PayloadName file = new(
            group, BinaryPrimitives.ReadInt64LittleEndian(encoded),
            BinaryPrimitives.ReadInt64LittleEndian(encoded[8..]));
        var values = new StoredValue[count];
        ReadOnlySpan<byte> rest = encoded[HeadBytes..];
        (long end, long stored) = (0, 0);
        for (int i = 0; i < count; i++, rest = rest[ValueBytes..])
        {
            StoredValue value = values[i] = new(
                BinaryPrimitives.ReadInt32LittleEndian(rest), BinaryPrimitives.ReadInt32LittleEndian(rest[4..]),
                BlockHandle.Read(rest[8..]), BinaryPrimitives.ReadUInt64LittleEndian(rest[16..]));
            Require(value.At >= end && value is { Length: > 0, Block.Offset: >= 0 }
                && value.Block.Length is > TableFormat.TrailerBytes and <= TableFormat.MaxBlockBytes);
            (end, stored) = ((long)value.At + value.Length, stored + value.Length);
        }

        Require(end <= stored + rest.Length && stored <= TableFormat.MaxBlockBytes);
        return new(file, values, rest.ToArray());
    }

    /// <summary>Reads one value of an open payload file.</summary>
    /// <exception cref="StorageCorruptedException">It is damaged.</exception>
    public static BlockLease ReadValue(IFile file, string path, long number, in StoredValue value)
    {
        byte[] rented = BlockBuffers.Rent(value.Block.Length);
        Span<byte> stored = rented.AsSpan(0, value.Block.Length);
        bool isSame = file.Read(value.Block.Offset, stored) == stored.Length
            && TableFormat.ChecksumIn(stored) == value.Checksum;
        BlockLease block = isSame ? TableFormat.Decode(rented, number, value.Block) : default;
        return !block.IsMissing && block.Bytes.Length == value.Length
            ? block
            : throw Damaged(path, value.Block.Offset, "a record that was durable does not match its checksum");
    }

    /// <exception cref="StorageCorruptedException">It is missing.</exception>
    public static IFile OpenFile(IFileSystem files, string path)
    {
        try
        {
            return files.Open(path, FileOpenMode.Existing);
        }
        catch (StorageFailedException error)
            when (FileErrors.IsDamage(error) && !files.List(FilePath.Parent(path)).Contains(FilePath.Name(path)))
        {
            throw Damaged(path, 0, "the write-ahead log refers to this file, but it is missing");
        }
    }

    /// <summary>Reads the values back, and returns the whole payload.</summary>
    /// <exception cref="StorageCorruptedException">The file is missing or damaged.</exception>
    public byte[] Join(IFileSystem files, string directory)
    {
        string path = File.PathIn(directory);
        using IFile file = OpenFile(files, path);
        byte[] payload = GC.AllocateUninitializedArray<byte>(Length);
        ReadOnlySpan<byte> rest = Rest.Span;
        int end = 0;
        foreach (StoredValue value in Values)
        {
            using BlockLease block = ReadValue(file, path, File.Number, value);
            rest[..(value.At - end)].CopyTo(payload.AsSpan(end));
            block.Bytes.CopyTo(payload.AsSpan(value.At));
            rest = rest[(value.At - end)..];
            end = value.At + value.Length;
        }

        rest.CopyTo(payload.AsSpan(end));
        return payload;
    }

    private static StorageCorruptedException Damaged(string path, long offset, string what) =>
        new(path, offset, $"{what}. {StorageCorruptedException.WhatToDo}");

    private static void Require(bool isValid)
    {
        if (!isValid)
        {
            throw new ReplicationException(
                "A record of the write-ahead log lists values that this release cannot read. Use the release that "
                + "wrote it, or a later one.");
        }
    }
}
