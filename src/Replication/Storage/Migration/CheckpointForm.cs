using System.Buffers.Binary;
using Replication.Storage.Records;

namespace Replication.Storage.Migration;

/// <summary>The bytes of a checkpoint file: format version (4 bytes), CRC-32C of the other bytes (4), fixed fields,
/// void ranges, attachment, from format 2 the metadata, and from format 3 the swap flag (1).</summary>
internal static class CheckpointForm
{
    /// <summary>The format of the file and of the records in the value log.</summary>
    public const uint FormatVersion = 1;

    /// <summary>The format of a group with links.</summary>
    public const uint LinksVersion = 3;

    /// <summary>Differs from format 3 only in its metadata and system rows.</summary>
    public const uint NewestVersion = 4;

    private const int SumOffset = 4;
    private const int BodyOffset = 8;
    private const int FixedBytes = BodyOffset + (7 * sizeof(long)) + (2 * sizeof(int));

    public static Checkpoint Read(ReadOnlySpan<byte> file, string path)
    {
        if (file.Length < FixedBytes)
        {
            throw new StorageCorruptedException(path, file.Length,
                "the checkpoint is truncated. " + StorageCorruptedException.WhatToDo);
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(file[SumOffset..]) != Sum(file))
        {
            throw new StorageCorruptedException(path, SumOffset,
                "the checkpoint's checksum is wrong. " + StorageCorruptedException.WhatToDo);
        }

        uint format = BinaryPrimitives.ReadUInt32LittleEndian(file);
        if (format is < FormatVersion or > NewestVersion)
        {
            throw new DataDirectoryException(
                $"{path} has format version {format}; this release reads versions up to {NewestVersion}. Use the "
                + "release that wrote it, or a later one.");
        }

        ReadOnlySpan<byte> rest = file[BodyOffset..];
        Checkpoint fixedPart = new()
        {
            Sequence = TakeLong(ref rest),
            Id = new LogId(new Term(TakeLong(ref rest)), new LogIndex(TakeLong(ref rest))),
            Timestamp = new HybridTimestamp(TakeLong(ref rest)),
            EndAddress = TakeLong(ref rest),
            LastRecordAddress = TakeLong(ref rest),
            LiveKeys = TakeLong(ref rest),
        };
        int voids = BinaryPrimitives.ReadInt32LittleEndian(rest);
        int attachment = BinaryPrimitives.ReadInt32LittleEndian(rest[sizeof(int)..]);
        rest = rest[(2 * sizeof(int))..];
        long metadata = rest.Length - (voids * 2L * sizeof(long)) - attachment;
        if (voids < 0 || attachment < 0 || (format == FormatVersion ? metadata != 0 : metadata <= 0))
        {
            throw new StorageCorruptedException(path, FixedBytes,
                "the checkpoint's lengths are inconsistent. " + StorageCorruptedException.WhatToDo);
        }

        AddressRange[] ranges = new AddressRange[voids];
        for (int i = 0; i < voids; i++)
        {
            ranges[i] = new AddressRange(TakeLong(ref rest), TakeLong(ref rest));
        }

        return fixedPart with
        {
            Voids = ranges,
            Attachment = rest[..attachment].ToArray(),
            Metadata = rest[attachment..^(format >= LinksVersion ? 1 : 0)].ToArray(),
            Format = (int)format,
            IsSwapped = format >= LinksVersion && rest[^1] != 0,
        };
    }

    private static uint Sum(ReadOnlySpan<byte> file) =>
        ~Crc32C.Append(Crc32C.Append(~0u, file[..SumOffset]), file[BodyOffset..]);

    private static long TakeLong(ref ReadOnlySpan<byte> rest)
    {
        long number = BinaryPrimitives.ReadInt64LittleEndian(rest);
        rest = rest[sizeof(long)..];
        return number;
    }
}
