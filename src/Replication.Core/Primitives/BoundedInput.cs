namespace Replication.Primitives;

/// <summary>Reads a whole file or standard input up to a limit. A pipe or a device has no length, and may never end.
/// </summary>
/// <remarks>Each method throws an <see cref="IOException"/> for larger input, unless it says otherwise.</remarks>
internal static class BoundedInput
{
    /// <summary>The limit of settings, policies, certificates, keys and tokens.</summary>
    public const int MaxBytes = 4 << 20;

    /// <summary>Reads the rest of a stream, which stays open; null if that exceeds the limit.</summary>
    public static byte[]? TryRead(Stream input, int maxBytes)
    {
        using MemoryStream content = new();
        Span<byte> block = stackalloc byte[4096];
        while (content.Length <= maxBytes && input.Read(block) is > 0 and int count)
        {
            content.Write(block[..count]);
        }

        return content.Length <= maxBytes ? content.ToArray() : null;
    }

    public static byte[] Read(Stream input) => TryRead(input, MaxBytes)
        ?? throw new IOException($"It is larger than the limit of {MaxBytes >> 20} MiB.");

    public static byte[] Read(string path)
    {
        using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        return Read(file);
    }

    public static string ReadText(string path) => Text(Read(path));

    /// <summary>Decodes text by its byte order mark, or as UTF-8.</summary>
    public static string Text(byte[] content)
    {
        using StreamReader reader = new(new MemoryStream(content));
        return reader.ReadToEnd();
    }

    /// <summary>Allocates the buffer for a file of a known length that has no fixed limit.</summary>
    public static byte[] BufferFor(long length)
    {
        // Parsing takes a multiple of it.
        long limit = Math.Min(Array.MaxLength, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4);
        return length <= limit ? new byte[length] : throw new IOException(
            $"It has {length} bytes, and this process has the memory to read {limit}. If that size is right, raise "
            + "its memory limit.");
    }
}
