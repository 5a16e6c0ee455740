using System.Text;

namespace Replication.Federation.Planning;

/// <summary>Arithmetic on key ranges. Null stands for a range without keys.</summary>
internal static class KeyRanges
{
    public static int Compare(ReadOnlyMemory<byte> a, ReadOnlyMemory<byte> b) => a.Span.SequenceCompareTo(b.Span);

    public static KeyRange? Intersect(this KeyRange a, KeyRange b)
    {
        ReadOnlyMemory<byte> from = Compare(a.From, b.From) >= 0 ? a.From : b.From;
        ReadOnlyMemory<byte> to = EndsWithin(a, b) ? a.To : b.To;
        return to.IsEmpty || Compare(from, to) < 0 ? new KeyRange(from, to) : null;
    }

    public static bool Covers(this KeyRange outer, KeyRange inner) =>
        Compare(outer.From, inner.From) <= 0 && EndsWithin(inner, outer);

    /// <summary>Gets the part that a scan reaches after it has passed another range.</summary>
    public static KeyRange? Beyond(this KeyRange range, KeyRange passed, bool reverse) =>
        (reverse ? passed.From : passed.To) is { IsEmpty: false } bound
            ? range.Intersect(reverse ? new(default, bound) : new(bound, default))
            : null;

    /// <summary>Gets the range from the start of one to the end of another, in scan order.</summary>
    public static KeyRange Until(this KeyRange first, KeyRange last, bool reverse) =>
        reverse ? new(last.From, first.To) : new(first.From, last.To);

    public static string Describe(this KeyRange range) =>
        $"[{Describe(range.From.Span, "start")}, {Describe(range.To.Span, "end")})";

    private static bool EndsWithin(KeyRange inner, KeyRange outer) =>
        outer.To.IsEmpty || (!inner.To.IsEmpty && Compare(inner.To, outer.To) <= 0);

    private static string Describe(ReadOnlySpan<byte> bound, string open) => bound.IsEmpty
        ? open
        : $"'{string.Concat(Encoding.UTF8.GetString(bound).Select(Escape))}'";

    private static string Escape(char letter) => char.IsControl(letter) ? $"\\x{(int)letter:x2}" : $"{letter}";
}
