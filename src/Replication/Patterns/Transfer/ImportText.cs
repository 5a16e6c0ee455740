using System.Buffers;
using System.IO.Pipelines;
using System.Text;

namespace Replication.Transfer;

/// <summary>Turns the input of an import into UTF-8 without a byte order mark. Needs no seeking.</summary>
internal static class ImportText
{
    /// <summary>The control character that stands for bytes that could not be decoded. The readers reject it, and
    /// unlike the decoder they know the line.</summary>
    public const byte Substitute = 0x1A;

    private const int BufferBytes = 64 << 10;
    private const int Utf8 = 65001;
    private const int Utf16 = 1200;
    private const int Utf16BigEndian = 1201;
    private const int Utf32 = 12000;
    private const int Utf32BigEndian = 12001;

    /// <summary>Opens the text. A byte order mark overrides the encoding. The input stays open.</summary>
    public static async Task<Stream> OpenAsync(Stream input, Encoding? encoding, CancellationToken cancellationToken)
    {
        (byte[] head, Stream text) = await PeekAsync(input, 4, cancellationToken).ConfigureAwait(false);
        (int codePage, int markBytes) = head switch
        {
            [0xEF, 0xBB, 0xBF, ..] => (Utf8, 3),
            [0xFF, 0xFE, 0, 0] => (Utf32, 4),
            [0, 0, 0xFE, 0xFF] => (Utf32BigEndian, 4),
            [0xFF, 0xFE, ..] => (Utf16, 2),
            [0xFE, 0xFF, ..] => (Utf16BigEndian, 2),
            [> 0, 0, > 0, 0] => (Utf16, 0),
            [0, > 0, 0, > 0] => (Utf16BigEndian, 0),
            [0x1F, 0x8B, ..] => throw new ImportFormatException(1, "The input is compressed. Pipe it through gunzip."),
            [0x50, 0x4B, 3, 4] or [0xD0, 0xCF, 0x11, 0xE0] => throw new ImportFormatException(
                1, "The input is a workbook or a ZIP archive. Save the sheet as CSV, or unpack the archive."),
            _ => (0, 0),
        };
        await text.ReadExactlyAsync(head.AsMemory(0, markBytes), cancellationToken).ConfigureAwait(false);
        encoding = codePage == 0 ? encoding : Encoding.GetEncoding(codePage);
        if (encoding is null or { CodePage: Utf8 })
        {
            return text;
        }

        encoding = (Encoding)encoding.Clone();
        encoding.DecoderFallback = new DecoderReplacementFallback($"{(char)Substitute}");
        return Encoding.CreateTranscodingStream(text, encoding, Encoding.UTF8);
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
