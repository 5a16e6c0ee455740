using System.Text;

namespace Replication.Transfer;

/// <summary>The input of an import is invalid or ambiguous. Nothing was written.</summary>
public sealed class ImportFormatException : FormatException
{
    private const int MaxQuotedBytes = 80;

    internal ImportFormatException(long line, string problem, Exception? cause = null)
        : base($"Line {line}: {problem}", cause) => Line = line;

    /// <summary>Gets the line of the input, from 1.</summary>
    public long Line { get; }

    internal static ImportFormatException BadText(long line, Exception? cause = null) => new(
        line, "The text is not valid in its encoding. Save the file as UTF-8, or give the tool its code page, as in "
        + "--encoding windows-1252.", cause);

    internal static string Quote(ReadOnlySpan<byte> text) => text.Length <= MaxQuotedBytes
        ? $"'{Encoding.UTF8.GetString(text)}'"
        : $"'{Encoding.UTF8.GetString(text[..MaxQuotedBytes])}...'";
}
