using System.Text;

namespace Replication.Primitives;

/// <summary>Shortens input for an error message, which must fit a terminal, a log and the headers of a response.
/// </summary>
internal static class Excerpt
{
    private const int MaxChars = 100;
    private const int MaxMessageChars = 1000;

    /// <summary>Gets the start of a value.</summary>
    public static string Of(ReadOnlySpan<char> text) =>
        text.Length <= MaxChars ? text.ToString() : $"{StartOf(text, MaxChars)}...";

    /// <summary>Gets the start of a value in UTF-8.</summary>
    public static string Of(ReadOnlySpan<byte> text) =>
        Of(Encoding.UTF8.GetString(text[..Math.Min(text.Length, 4 * MaxChars)]));

    /// <summary>Shortens a whole message that may quote input, such as a library's. It keeps both ends, which say what
    /// failed and what to do.</summary>
    public static string OfMessage(string message)
    {
        if (message.Length <= MaxMessageChars)
        {
            return message;
        }

        ReadOnlySpan<char> end = message.AsSpan(^(2 * MaxChars));
        return $"{StartOf(message, 2 * MaxChars)} ... {(char.IsLowSurrogate(end[0]) ? end[1..] : end)}";
    }

    private static ReadOnlySpan<char> StartOf(ReadOnlySpan<char> text, int length) =>
        text[..(char.IsHighSurrogate(text[length - 1]) ? length - 1 : length)];
}
