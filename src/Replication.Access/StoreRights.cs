using Replication.Access.Rules;

namespace Replication.Access;

/// <summary>What one principal may do in one store under one policy. Immutable and thread-safe.</summary>
/// <remarks>The read right already reflects the egress rules. An empty range is judged by its first key.</remarks>
internal sealed class StoreRights
{
    // In key order, without gaps, from the empty key to no upper bound.
    private readonly Segment[] _segments;

    internal StoreRights(Segment[] segments) =>
        (_segments, RestrictsPuts) = (segments, Array.Exists(segments, segment => segment.RestrictsPuts));

    /// <summary>Gets whether <see cref="Segment.RestrictsPuts"/> holds for some key.</summary>
    internal bool RestrictsPuts { get; }

    /// <summary>Tells whether the principal has all the given rights on a key.</summary>
    public bool Allows(AccessRights rights, ReadOnlySpan<byte> key) => At(key).Allows(rights);

    /// <summary>Tells whether the principal has all the given rights on every key of a range.</summary>
    public bool AllowsAll(AccessRights rights, KeyRange range) => (Common(range) & rights) == rights;

    /// <summary>Tells whether the principal has one of the given rights on some key of a range.</summary>
    public bool AllowsAny(AccessRights rights, KeyRange range) => (Union(range) & rights) != 0;

    /// <summary>Tells whether a mask applies to some key of a range.</summary>
    public bool IsMasked(KeyRange range)
    {
        foreach (Segment segment in Within(range))
        {
            if (segment.Mask is not null)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Gets the largest readable parts of a range, in ascending order.</summary>
    public IReadOnlyList<KeyRange> ReadableParts(KeyRange range)
    {
        List<KeyRange> parts = [];
        ReadOnlySpan<Segment> segments = Within(range);
        for (int i = 0; i < segments.Length; i++)
        {
            if (segments[i].Allows(AccessRights.Read))
            {
                ReadOnlyMemory<byte> from = i == 0 ? range.From : segments[i].Range.From;
                while (i + 1 < segments.Length && segments[i + 1].Allows(AccessRights.Read))
                {
                    i++;
                }

                parts.Add(new KeyRange { From = from, To = i + 1 < segments.Length ? segments[i].Range.To : range.To });
            }
        }

        return parts;
    }

    /// <summary>Removes the masked fields from the value of a readable key.</summary>
    /// <returns>The same memory if no mask applies. Otherwise compact JSON, or nothing if the value is not a JSON
    /// object or array.</returns>
    public ReadOnlyMemory<byte> Mask(ReadOnlySpan<byte> key, ReadOnlyMemory<byte> value) =>
        At(key).Mask is { } mask ? mask.Apply(value.Span) : value;

    internal bool Masks(ReadOnlySpan<byte> key) => At(key).Mask is not null;

    // A masked row lacks columns on purpose.
    internal KeyValueItem MaskItem(KeyValueItem item) =>
        At(item.Key.Span).Mask is { } mask ? item with { Value = mask.Apply(item.Value.Span), Table = null } : item;

    internal bool ShowsAll(KeyRange range) => AllowsAll(AccessRights.Read, range) && !IsMasked(range);

    internal Segment At(ReadOnlySpan<byte> key) => _segments[IndexOf(key)];

    /// <summary>Gets the segments that a range touches: at least one.</summary>
    internal ReadOnlySpan<Segment> Within(KeyRange range)
    {
        int first = IndexOf(range.From.Span);
        int end = first + 1;
        while (end < _segments.Length && range.Contains(_segments[end].Range.From.Span))
        {
            end++;
        }

        return _segments.AsSpan(first..end);
    }

    internal AccessRights Common(KeyRange range)
    {
        AccessRights rights = ~AccessRights.None;
        foreach (Segment segment in Within(range))
        {
            rights &= segment.Rights;
        }

        return rights;
    }

    internal AccessRights Union(KeyRange range)
    {
        AccessRights rights = AccessRights.None;
        foreach (Segment segment in Within(range))
        {
            rights |= segment.Rights;
        }

        return rights;
    }

    private int IndexOf(ReadOnlySpan<byte> key)
    {
        (int low, int high) = (0, _segments.Length - 1);
        while (low < high)
        {
            int middle = (low + high + 1) / 2;
            bool isBefore = key.SequenceCompareTo(_segments[middle].Range.From.Span) < 0;
            (low, high) = isBefore ? (low, middle - 1) : (middle, high);
        }

        return low;
    }
}
