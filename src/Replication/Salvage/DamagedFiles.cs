using System.Buffers.Binary;
using System.Numerics;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Salvage;

/// <summary>Reads files that may be damaged.</summary>
internal static class DamagedFiles
{
    private const int PageBytes = 4096;
    private const int LengthAt = 4;
    private const int SumAt = 8;
    private const int ContentAt = 12;
    private const uint Polynomial = 0x82F63B78;
    private const int ReadOnlyFileSystem = 30;
    private const int WriteProtectedOnWindows = unchecked((int)0x80070013);

    /// <summary>Tells whether an error means lost data. Any other ends the salvage, which the operator can repeat.
    /// </summary>
    public static bool IsDamage(Exception error) => FileErrors.IsDamage(error)
        && error.InnerException?.HResult is not (ReadOnlyFileSystem or WriteProtectedOnWindows);

    /// <summary>Returns what a function reads; the default if it meets damage.</summary>
    public static T? Try<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (ReplicationException error) when (IsDamage(error))
        {
            return default;
        }
    }

    /// <summary>Lists a folder; empty if it is missing or unreadable.</summary>
    public static IReadOnlyList<string> List(IFileSystem files, string folder) => Try(() => files.List(folder)) ?? [];

    /// <summary>Opens a file; null if it is missing or unreadable.</summary>
    public static IFile? Open(IFileSystem files, string path) => Try(() => files.Open(path, FileOpenMode.Existing));

    /// <summary>Fills a buffer, with zeros for the pages that are unreadable or missing.</summary>
    public static void Read(IFile? file, long offset, Span<byte> destination)
    {
        if (TryRead(file, offset, destination))
        {
            return;
        }

        for (int at = 0; at < destination.Length;)
        {
            int count = (int)Math.Min(destination.Length - at, PageBytes - ((offset + at) % PageBytes));
            _ = TryRead(file, offset + at, destination.Slice(at, count));
            at += count;
        }
    }

    /// <summary>Copies an <see cref="AtomicFile"/>, and corrects one flipped bit by its checksum. Such a file has no
    /// second copy, and a manifest or a data key is needed to read everything else.</summary>
    /// <returns>False if the file is missing or beyond correction.</returns>
    public static bool TryCopySmall(IFileSystem source, IFileSystem target, string path, List<string> warnings)
    {
        if (!List(source, FilePath.Parent(path)).Contains(FilePath.Name(path)))
        {
            return false;
        }

        using IFile? file = Open(source, path);
        byte[] bytes = new byte[file?.Length ?? 0];
        Read(file, 0, bytes);
        byte[] stored = [.. bytes];
        if (bytes.Length < ContentAt || !TryCorrect(bytes))
        {
            warnings.Add($"'{path}' is damaged, and was left out.");
            return false;
        }

        if (!bytes.AsSpan().SequenceEqual(stored))
        {
            warnings.Add($"'{path}' had a flipped bit, which its checksum corrected.");
        }

        if (FilePath.Parent(path) is { Length: > 0 } folder)
        {
            FilePath.CreateDurableDirectory(target, folder);
        }

        AtomicFile.Replace(target, path, bytes);
        return true;
    }

    // A CRC is linear, so the difference between two sums depends only on how far the bit is from the end.
    private static bool TryCorrect(Span<byte> bytes)
    {
        uint sum = ~Crc32C.Append(Crc32C.Append(~0u, bytes[..SumAt]), bytes[ContentAt..]);
        uint difference = sum ^ BinaryPrimitives.ReadUInt32LittleEndian(bytes[SumAt..]);
        bool isCorrect = BitOperations.PopCount(difference) <= 1;
        if (isCorrect)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(bytes[SumAt..], sum);
        }

        uint effect = 1;
        for (long bit = (8L * (bytes.Length - sizeof(uint))) - 1; bit >= 0 && !isCorrect; bit--)
        {
            effect = (effect >> 1) ^ ((effect & 1) * Polynomial);
            if (effect == difference)
            {
                int at = (int)(bit / 8);
                bytes[at < SumAt ? at : at + sizeof(uint)] ^= (byte)(1 << (int)(bit % 8));
                isCorrect = true;
            }
        }

        return isCorrect && BinaryPrimitives.ReadInt32LittleEndian(bytes[LengthAt..]) == bytes.Length - ContentAt;
    }

    private static bool TryRead(IFile? file, long offset, Span<byte> destination)
    {
        try
        {
            destination[(file?.Read(offset, destination) ?? 0)..].Clear();
            return true;
        }
        catch (ReplicationException error) when (IsDamage(error))
        {
            destination.Clear();
            return false;
        }
    }
}
