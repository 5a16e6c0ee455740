using System.Globalization;
using System.Text;
using Replication.Log;

namespace Replication.Transfer;

/// <summary>The header with which each batch of a log import records the progress, atomically with its records.
/// </summary>
/// <remarks>Logs keep it, so its text and the input of its hashes must not change.</remarks>
/// <param name="Start">A hash of the input's first record.</param>
/// <param name="Content">A hash of all its records.</param>
/// <param name="Count">How many of them the log has after this batch.</param>
internal readonly record struct ImportMark(string Start, string Content, long Count)
{
    public const string Header = "replication-import";

    // The name, two hashes of 16 and 32 digits, a count and two colons.
    private const int MaxBytes = 87;

    public static ImportMark? Of(LogRecord record) => record.Headers.TryGetValue(Header, out string? text)
        && text.Split(':') is [string start, string content, string number]
        && long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long count)
            ? new(start, content, count)
            : null;

    public static int SizeOf(IReadOnlyDictionary<string, string> headers) =>
        headers.Sum(header => Encoding.UTF8.GetByteCount(header.Key) + Encoding.UTF8.GetByteCount(header.Value));

    public static bool FitsBeside(IReadOnlyDictionary<string, string>? headers) => headers is null
        || (headers.Count < LogLimits.MaxHeaders && SizeOf(headers) + MaxBytes <= LogLimits.MaxHeaderBytes);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Start}:{Content}:{Count}");
}
