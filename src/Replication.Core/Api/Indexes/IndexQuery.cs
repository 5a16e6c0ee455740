using System.Text;
using Replication.Indexing;

namespace Replication;

/// <summary>Selects one page of an index. Each value is JSON text, such as <c>"ann"</c> with its quotes, or <c>42</c>.
/// </summary>
/// <param name="Index">The index.</param>
public sealed record IndexQuery(IndexDefinition Index)
{
    private const int MaxValueLength = 8 * IndexEncoding.MaxBytes;

    /// <summary>Gets the values that the first members must have. <c>null</c> also finds missing members, unless the
    /// collection's type gives them a value.</summary>
    public IReadOnlyList<string> Match { get; init; } = [];

    /// <summary>Gets the lowest value of the member after those of <see cref="Match"/>; null for no bound. With either
    /// bound, items in which that member is null are left out.</summary>
    public string? From { get; init; }

    /// <summary>Gets whether <see cref="From"/> itself is left out.</summary>
    public bool ExcludesFrom { get; init; }

    /// <summary>Gets the value of that member at which the range ends; null for no bound.</summary>
    public string? To { get; init; }

    /// <summary>Gets whether <see cref="To"/> itself is included.</summary>
    public bool IncludesTo { get; init; }

    /// <summary>Gets the most items to return, at least 1. The default is 1,000. A page also ends at 3 MiB.</summary>
    public int Limit { get; init; } = 1000;

    /// <summary>Gets whether the items come in descending order.</summary>
    public bool Reverse { get; init; }

    /// <summary>Gets whether it lists the items that make the index invalid instead: duplicates next to each other,
    /// then those that it cannot index. It takes no values, no <see cref="Reverse"/> and no snapshot level.</summary>
    public bool ProblemsOnly { get; init; }

    /// <summary>Gets where the previous page ended; empty for the first. See <see cref="ContinueAfter"/>.</summary>
    public ReadOnlyMemory<byte> After { get; init; }

    /// <summary>Gets the query for the page after one whose last item is given.</summary>
    /// <exception cref="ArgumentException">The item is not in the index.</exception>
    public IndexQuery ContinueAfter(KeyValueItem last) => this with { After = PositionOf(last) };

    /// <summary>Gets the bytes by which an item of a page is ordered. They are equal in every store.</summary>
    internal byte[] PositionOf(in KeyValueItem item) =>
        IndexEncoding.PositionOf(Index, item.Key.Span, item.Value.Span, checksUpgrades: ProblemsOnly)
        ?? throw new ArgumentException(
            $"The item is not in index {Index}. Pass the last item of a page.", nameof(item));

    /// <summary>Validates the query, and gets the positions that it selects.</summary>
    /// <exception cref="ArgumentException">It is invalid.</exception>
    internal KeyRange ToRange()
    {
        ArgumentNullException.ThrowIfNull(Index);
        ArgumentNullException.ThrowIfNull(Match);
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(Limit);
        bool hasRange = From is not null || To is not null;
        int values = Match.Count + (hasRange ? 1 : 0);
        if (values > Index.Members.Count)
        {
            throw new ArgumentException(
                $"The query has values for {values} members, but index {Index} has {Index.Members.Count}.");
        }

        if (ProblemsOnly && (values > 0 || Reverse))
        {
            throw new ArgumentException("A listing of an index's problems takes no values, and is never reversed.");
        }

        if (After.Length > IndexEncoding.MaxBytes + Kv.Machine.KeyValueFormat.KeyBytesMax)
        {
            throw new ArgumentException($"After has {After.Length} bytes, so it is not from ContinueAfter.");
        }

        byte[] start = [.. Match.SelectMany((json, member) => Encode(json, member, allowsNull: true))];
        KeyRange range = KeyRange.Prefix(start);
        if (hasRange)
        {
            range = range with
            {
                From = From is null ? (byte[])[.. start, IndexEncoding.AboveNull] : Bound(From, ExcludesFrom),
                To = To is null ? range.To : Bound(To, IncludesTo),
            };
        }

        return !After.IsEmpty && IsPastStart(range) ? range.After(After, Reverse) : range;

        ReadOnlyMemory<byte> Bound(string json, bool isAfterValue)
        {
            KeyRange equal = KeyRange.Prefix((byte[])[.. start, .. Encode(json, Match.Count, allowsNull: false)]);
            return isAfterValue ? equal.To : equal.From;
        }
    }

    // A position from another query must not widen this one.
    private bool IsPastStart(KeyRange range) => Reverse
        ? range.To.IsEmpty || After.Span.SequenceCompareTo(range.To.Span) < 0
        : After.Span.SequenceCompareTo(range.From.Span) >= 0;

    private byte[] Encode(string json, int member, bool allowsNull)
    {
        ArgumentNullException.ThrowIfNull(json);
        (string path, IndexMemberType type) = Index.Members[member];
        if (json.Length > MaxValueLength)
        {
            throw new ArgumentException(
                $"The value for member '{path}' of index {Index} has {json.Length} characters, but an index holds "
                + $"at most {IndexEncoding.MaxBytes} bytes for an item.");
        }

        return IndexEncoding.EncodeValue(Index, member, Encoding.UTF8.GetBytes(json), allowsNull)
            ?? throw new ArgumentException(
                $"The value for member '{path}' of index {Index} is not a {type} in JSON. Write it like {Example()}.");

        string Example() => type switch
        {
            IndexMemberType.String => "\"text\", with the quotes",
            IndexMemberType.Number => "12.5",
            IndexMemberType.Boolean => "true",
            _ => "\"2026-01-31T12:00:00Z\", with the quotes",
        };
    }
}
