using System.Buffers;
using Replication.Encryption;

namespace Replication.Patterns.Transfer;

/// <summary>Keeps blocks of bytes for one operation: the first 4 MiB in memory, and the rest in a temporary file,
/// which is encrypted with a key that is never stored.</summary>
/// <remarks>Reads are thread-safe once writing has ended.</remarks>
internal sealed class Spool : IDisposable
{
    private const int MaxMemoryBytes = 4 << 20;

    private readonly Cipher _cipher = new(Entropy.Secure.Next(Cipher.KeyBytes), Entropy.Secure);
    private FileStream? _file;
    private long _fileBytes;
    private int _memoryBytes;

    public Block Write(ReadOnlySpan<byte> bytes)
    {
        if (_memoryBytes + bytes.Length <= MaxMemoryBytes)
        {
            _memoryBytes += bytes.Length;
            return new(bytes.ToArray(), 0, bytes.Length);
        }

        int length = bytes.Length + Cipher.Overhead;
        byte[] stored = ArrayPool<byte>.Shared.Rent(length);
        _cipher.Encrypt(bytes, _fileBytes, stored.AsSpan(0, length));
        try
        {
            _file ??= CreateFile();
            RandomAccess.Write(_file.SafeFileHandle, stored.AsSpan(0, length), _fileBytes);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new IOException(
                $"Cannot write a temporary file in '{Path.GetTempPath()}'. Set TMPDIR (TMP on Windows) to a folder "
                + $"with enough space. {error.Message}", error);
        }

        ArrayPool<byte>.Shared.Return(stored);
        _fileBytes += length;
        return new(null, _fileBytes - length, bytes.Length);
    }

    /// <summary>Reads a block. The result is valid until the buffer, which grows as needed, is used again.</summary>
    public ReadOnlyMemory<byte> Read(Block block, ref byte[] buffer)
    {
        if (block.Bytes is { } bytes)
        {
            return bytes;
        }

        if (buffer.Length < block.Length)
        {
            buffer = new byte[2 * block.Length];
        }

        int length = block.Length + Cipher.Overhead;
        byte[] stored = ArrayPool<byte>.Shared.Rent(length);
        for (int done = 0; done < length;)
        {
            int read = RandomAccess.Read(_file!.SafeFileHandle, stored.AsSpan(done..length), block.Offset + done);
            done += read > 0 ? read : throw new EndOfStreamException("A temporary file was truncated.");
        }

        bool isIntact = _cipher.TryDecrypt(stored.AsSpan(0, length), block.Offset, buffer.AsSpan(0, block.Length));
        ArrayPool<byte>.Shared.Return(stored);
        return isIntact ? buffer.AsMemory(0, block.Length) : throw new IOException("A temporary file is damaged.");
    }

    public void Dispose()
    {
        _file?.Dispose();
        _cipher.Dispose();
    }

    // Only the owner can read the file, and it disappears even if the process is killed.
    public static FileStream CreateFile()
    {
        string path = Path.GetTempFileName();
        FileOptions options = OperatingSystem.IsWindows() ? FileOptions.DeleteOnClose : FileOptions.None;
        FileStream file = new(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None, bufferSize: 0, options);
        if (!OperatingSystem.IsWindows())
        {
            File.Delete(path);
        }

        return file;
    }

    public readonly record struct Block(byte[]? Bytes, long Offset, int Length);
}
