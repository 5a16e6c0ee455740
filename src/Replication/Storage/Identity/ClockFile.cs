using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>The file that records a recent trusted time. The log of an idle node does not tell when it last ran.
/// </summary>
/// <remarks>It holds milliseconds since 1970-01-01 UTC (8 bytes, little-endian).</remarks>
internal static class ClockFile
{
    public const string Name = "clock";
    private const int FormatVersion = 1;

    /// <summary>Reads the time; 0 if the file does not exist.</summary>
    /// <exception cref="StorageCorruptedException">The file is damaged.</exception>
    public static long Read(IFileSystem files) =>
        !files.List(string.Empty).Contains(Name) ? 0
        : AtomicFile.Read(files, Name, FormatVersion) is { Length: sizeof(long) } content
            ? BinaryPrimitives.ReadInt64LittleEndian(content)
        : throw new StorageCorruptedException(Name, 0, "it does not hold a time");

    /// <summary>Replaces the file durably.</summary>
    public static void Write(IFileSystem files, long unixMilliseconds)
    {
        Span<byte> content = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(content, unixMilliseconds);
        AtomicFile.Write(files, Name, FormatVersion, content);
    }
}
