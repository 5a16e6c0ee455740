using System.IO.Compression;

namespace Replication.Backup.Format;

/// <summary>Compresses each data file of a backup with Brotli and then encrypts it. Both steps are optional.</summary>
internal sealed class DataFileCodec(bool compresses, BackupCipher? cipher)
{
    private const int MaxFileBytes = 8 << 20;
    private const int Quality = 2;
    private const int WindowBits = 20;

    public BackupCipher? Cipher => cipher;

    /// <summary>Gets the most content of one file. Encoding needs a second buffer, so it halves the size.</summary>
    public int ContentBytes => compresses || cipher is not null ? MaxFileBytes / 2 : MaxFileBytes;

    private byte[] Output => field ??= new byte[ContentBytes + BackupCipher.TagBytes];

    /// <summary>Returns null unless the bytes expand to exactly the given size.</summary>
    public static byte[]? Decompress(ReadOnlySpan<byte> compressed, int size)
    {
        if (size is <= 0 or > MaxFileBytes)
        {
            return null;
        }

        byte[] content = new byte[size];
        return BrotliDecoder.TryDecompress(compressed, content, out int written) && written == size ? content : null;
    }

    /// <summary>Returns the bytes to store, which are valid until the next call. Content that does not shrink is not
    /// compressed.</summary>
    public (ReadOnlyMemory<byte> Stored, bool IsCompressed) Encode(string name, ReadOnlyMemory<byte> content)
    {
        int length = 0;
        bool isCompressed = compresses && content.Length > 1 && BrotliEncoder.TryCompress(
            content.Span, Output.AsSpan(0, content.Length - 1), out length, Quality, WindowBits);
        content = isCompressed ? Output.AsMemory(0, length) : content;
        return (cipher?.Encrypt(name, content.Span, Output) ?? content, isCompressed);
    }
}
