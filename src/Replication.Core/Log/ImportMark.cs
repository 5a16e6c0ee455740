using System.Globalization;
using System.Text;

namespace Replication.Log;

/// <summary>The header with which each batch of a log import records the progress, atomically with its records.
/// </summary>
/// <remarks>Logs keep it, so its text and the input of its hashes must not change.</remarks>
/// <param name="Start">A hash of the input's first record.</param>
/// <param name="Source">A hash of the exported group's name; null if the input is not an export.</param>
/// <param name="Content">A hash of all its records.</param>
/// <param name="Count">How many of them the log has after this batch.</param>
internal readonly record struct ImportMark(string Start, string? Source, string Content, long Count)
{
    public const string Header = "replication-import";

    // The name, hashes of 16, 16 and 32 digits, a count, a position and four colons.
    private const int MaxBytes = 124;

    public static ReadOnlySpan<byte> HeaderUtf8 => "replication-import"u8;

    /// <summary>Reads a record's mark. One that names another position was copied, and is ignored.</summary>
    public static ImportMark? Of(IReadOnlyDictionary<string, string> headers, long at) =>
        headers.TryGetValue(Header, out string? text)
        && text.Split(':') is [string start, string source, string content, string number, string position]
        && position == at.ToString(CultureInfo.InvariantCulture)
        && long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long count)
            ? new(start, source.Length == 0 ? null : source, content, count)
            : null;

    public static int SizeOf(IReadOnlyDictionary<string, string> headers) =>
        headers.Sum(header => Encoding.UTF8.GetByteCount(header.Key) + Encoding.UTF8.GetByteCount(header.Value));

    public static bool FitsBeside(IReadOnlyDictionary<string, string>? headers) => headers is null
        || (headers.Count < LogLimits.MaxHeaders && SizeOf(headers) + MaxBytes <= LogLimits.MaxHeaderBytes);

    public string TextAt(long position) =>
        string.Create(CultureInfo.InvariantCulture, $"{Start}:{Source}:{Content}:{Count}:{position}");
}
