using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace Replication.Patterns.Transfer;

/// <summary>Turns the input of an import into UTF-8 without a byte order mark. Needs no seeking.</summary>
internal static class ImportText
{
    /// <summary>The control character that stands for bytes that could not be decoded. The readers reject it, and
    /// unlike the decoder they know the line.</summary>
    public const byte Substitute = 0x1A;

    private const int BufferBytes = 64 << 10;
    private const int HeadBytes = 4;

    /// <summary>Opens the text. A byte order mark overrides the encoding. The input stays open.</summary>
    public static async Task<Stream> OpenAsync(Stream input, Encoding? encoding, CancellationToken cancellationToken)
    {
        (byte[] head, Stream text) = await PeekAsync(input, HeadBytes, cancellationToken).ConfigureAwait(false);
        encoding = EncodingOf(head, encoding);
        int markBytes = head.StartsWith(encoding.Preamble) ? encoding.Preamble.Length : 0;
        await text.ReadExactlyAsync(head.AsMemory(0, markBytes), cancellationToken).ConfigureAwait(false);
        return encoding is UTF8Encoding ? text : Encoding.CreateTranscodingStream(text, encoding, Encoding.UTF8);
    }

    /// <summary>Gets the encoding of a file's byte order mark, or else the given one, or else UTF-8. It decodes
    /// invalid bytes as <see cref="Substitute"/>.</summary>
    /// <exception cref="ImportFormatException">The file does not start like text in that encoding.</exception>
    public static Encoding EncodingOf(byte[] start, Encoding? given)
    {
        if (start is [0x1F, 0x8B, ..])
        {
            throw new ImportFormatException(1, "The input is compressed. Pipe it through gunzip.");
        }

        if (start is [0x50, 0x4B, 3, 4, ..] or [0xD0, 0xCF, 0x11, 0xE0, ..])
        {
            throw new ImportFormatException(
                1, "The input is a workbook or a ZIP archive. Save the sheet as CSV, or unpack the archive.");
        }

        using StreamReader reader = new(
            new MemoryStream(start, 0, Math.Min(start.Length, HeadBytes)), given ?? Encoding.UTF8);
        if (reader.ReadToEnd().Contains('\0', StringComparison.Ordinal))
        {
            throw ImportFormatException.HasNul(1);
        }

        var encoding = (Encoding)reader.CurrentEncoding.Clone();
        encoding.DecoderFallback = new DecoderReplacementFallback($"{(char)Substitute}");
        return encoding;
    }

    /// <summary>Returns the first bytes of the input, and a stream that still starts with them.</summary>
    public static async Task<(byte[] Head, Stream Whole)> PeekAsync(
        Stream input, int bytes, CancellationToken cancellationToken)
    {
        var reader = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: BufferBytes, leaveOpen: true));
        ReadResult read = await reader.ReadAtLeastAsync(bytes, cancellationToken).ConfigureAwait(false);
        byte[] head = read.Buffer.Slice(0, Math.Min(bytes, read.Buffer.Length)).ToArray();
        reader.AdvanceTo(read.Buffer.Start);
        return (head, reader.AsStream());
    }
}
