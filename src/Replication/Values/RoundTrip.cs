using System.Text.Json;

namespace Replication.Values;

/// <summary>Compares the doubtful members of a value before and after it was read back.</summary>
/// <remarks>Each member's values are compared as a multiset, since a collection may change their order.</remarks>
internal sealed class RoundTrip
{
    private readonly Dictionary<ShapeMember, Dictionary<string, int>> _values = [];
    private readonly bool _isStored;
    private readonly bool _nothingAssigned;

    private RoundTrip(JsonShape shape, ReadOnlyMemory<byte> json, bool isStored, bool nothingAssigned)
    {
        (_isStored, _nothingAssigned) = (isStored, nothingAssigned);
        using JsonDocument document = shape.Model.Parse(json);
        Visit(new("", document.RootElement, shape, null, null), null);
    }

    /// <summary>Finds a member that did not come back; null if all did.</summary>
    /// <param name="shape">The shape of the value.</param>
    /// <param name="before">The JSON that was read.</param>
    /// <param name="after">The JSON of what was read.</param>
    /// <param name="again">Writes the new value again or, for a stored one, what was read. A member that changes
    /// without a round trip depends on the clock.</param>
    /// <param name="isStored">Whether the JSON may be old, or from another version of the type.</param>
    /// <param name="nothingAssigned">Whether it was read without assigning private state.</param>
    public static ShapeMember? FindLoss(
        JsonShape shape, ReadOnlyMemory<byte> before, byte[] after, Func<byte[]> again, bool isStored,
        bool nothingAssigned)
    {
        if (before.Span.SequenceEqual(after))
        {
            return null;
        }

        (RoundTrip first, RoundTrip second) = (Of(before), Of(after));
        RoundTrip? repeated = null;
        foreach (ShapeMember member in first._values.Keys)
        {
            bool isKept = isStored ? second.Includes(first, member) : second.Equals(first, member);
            if (!isKept && (repeated ??= Of(again())).Equals(isStored ? second : first, member))
            {
                return member;
            }
        }

        return null;

        RoundTrip Of(ReadOnlyMemory<byte> json) => new(shape, json, isStored, nothingAssigned);
    }

    private bool Equals(RoundTrip other, ShapeMember member) => Includes(other, member) && other.Includes(this, member);

    private bool Includes(RoundTrip other, ShapeMember member) => (other._values.GetValueOrDefault(member) ?? [])
        .All(value => _values.GetValueOrDefault(member)?.GetValueOrDefault(value.Key) >= value.Value);

    private void Visit(JsonPart part, ShapeMember? owner)
    {
        if (part.Member is { } member && owner is null
            && (_nothingAssigned ? member.Assign is not null : member.Doubt != Doubt.None))
        {
            if (_isStored && member.Doubt == Doubt.Unknown)
            {
                // If it is computed, time or a new formula may have changed it. Only a reset suggests state.
                Count(member, part.Json.IsBlank() || part.Json.ValueKind == JsonValueKind.True ? null : "");
            }
            else if (_isStored && !_nothingAssigned && member.Assign is not null && part.Json.IsContainer())
            {
                // Another version may format the elements differently.
                Count(member, "", part.Shape.PartsOf(part.Json).Count(inner => inner.Member is null));
            }
            else
            {
                owner = member;
            }
        }

        if (owner is not null)
        {
            Count(owner, part.Json.ValueKind switch
            {
                JsonValueKind.Null => null,
                JsonValueKind.Object or JsonValueKind.Array => part.Name,
                JsonValueKind.Number when part.Json.TryGetDecimal(out decimal number) => $"{part.Name}={number:G29}",
                _ => $"{part.Name}={part.Json}",
            });
        }

        foreach (JsonPart inner in part.Shape.PartsOf(part.Json))
        {
            if (inner.Member is null or { IsState: true } || (inner.Member.Doubt != Doubt.None && owner is null))
            {
                Visit(inner, owner);
            }
        }
    }

    private void Count(ShapeMember member, string? value, int times = 1)
    {
        Dictionary<string, int> values = _values.GetValueOrDefault(member) ?? (_values[member] = []);
        if (value is not null && times > 0)
        {
            values[value] = values.GetValueOrDefault(value) + times;
        }
    }
}
