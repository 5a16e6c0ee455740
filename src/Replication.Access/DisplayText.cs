using System.Globalization;
using System.Text;

namespace Replication.Access;

/// <summary>Makes untrusted text short and free of control characters, for messages and logs.</summary>
internal static class DisplayText
{
    private const int MaxKeyBytes = 96;

    public static string Of(string text, int maxLength = 200) =>
        string.Concat(text.EnumerateRunes().Take(maxLength + 1).Select((rune, i) =>
            i == maxLength ? "..." : IsControl(rune) ? "?" : rune.ToString()));

    public static string OfKey(ReadOnlySpan<byte> key) => Of(key.Length > MaxKeyBytes
        ? Encoding.UTF8.GetString(key[..MaxKeyBytes]) + "..."
        : Encoding.UTF8.GetString(key));

    public static string Of(KeyRange range) =>
        range.From.IsEmpty && range.To.IsEmpty ? "all keys"
        : range.To.Span is [.. var key, 0] && key.SequenceEqual(range.From.Span) ? $"key '{OfKey(key)}'"
        : range.To.Span.SequenceEqual(KeyRange.Prefix(range.From).To.Span) ? $"prefix '{OfKey(range.From.Span)}'"
        : $"range '{OfKey(range.From.Span)}' to '{OfKey(range.To.Span)}'";

    public static string Of(AccessRights rights) => rights.ToString().ToLowerInvariant();

    private static bool IsControl(Rune rune) => Rune.GetUnicodeCategory(rune) is UnicodeCategory.Control
        or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator;
}
