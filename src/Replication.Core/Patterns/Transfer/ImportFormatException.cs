using Replication.Primitives;

namespace Replication;

/// <summary>The input of an import is invalid or ambiguous. Nothing was written.</summary>
public sealed class ImportFormatException : FormatException
{
    internal ImportFormatException(long line, string problem, Exception? cause = null)
        : base($"Line {line}: {Excerpt.OfMessage(problem)}", cause) => Line = line;

    /// <summary>Gets the line of the input, from 1.</summary>
    public long Line { get; }

    internal static ImportFormatException BadText(long line, Exception? cause = null) => new(
        line, "The text is not valid in its encoding. Save the file as UTF-8, or give the tool its encoding, as in "
        + "--encoding windows-1252.", cause);

    internal static ImportFormatException HasNul(long line) => new(
        line, "The text has a NUL character. If it is UTF-16, save it as UTF-8, or give the tool --encoding utf-16.");

    internal static ImportFormatException ValueTooLarge(long line, long? bytes = null) => new(
        line, $"The value has {(bytes is null ? "more than 2 MiB" : $"{bytes} bytes")}. The limit "
        + "is 1 MiB by default, and at most 2 MiB. Split the value.");

    internal static string Quote(ReadOnlySpan<byte> text) => $"'{Excerpt.Of(text)}'";
}
