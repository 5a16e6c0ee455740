using System.Text.Json;

namespace Replication.Values;

/// <summary>Finds state in stored JSON that reading it resets. Another version of the type may have written it, so
/// there is no original to compare with.</summary>
internal static class StoredState
{
    /// <summary>Finds a member that did not come back, possibly from a read that assigned no private state. One that
    /// differs between two rewrites of what was read depends on the clock.</summary>
    public static ShapeMember? FindLoss(
        JsonShape shape, ReadOnlyMemory<byte> stored, Func<byte[]?> rewrite, bool nothingAssigned)
    {
        if (rewrite() is not { } json || stored.Span.SequenceEqual(json))
        {
            return null;
        }

        var read = CountValues(json);
        return CountValues(stored).Where(each => read.GetValueOrDefault(each.Key) < each.Value)
            .Select(each => each.Key.Member).Distinct()
            .FirstOrDefault(member => CountValues(rewrite()).Keys
                .All(value => value.Member != member || read.ContainsKey(value)));

        // Values are counted, since a collection may change their order.
        Dictionary<(ShapeMember Member, string Text), int> CountValues(ReadOnlyMemory<byte> text)
        {
            using JsonDocument document = shape.Model.Parse(text);
            return ValuesOf(new("", document.RootElement, shape, null, null), null, nothingAssigned)
                .CountBy(value => value).ToDictionary();
        }
    }

    private static IEnumerable<(ShapeMember, string)> ValuesOf(JsonPart part, ShapeMember? owner, bool nothingAssigned)
    {
        int marks = 0;
        if (part.Member is { } member && owner is null
            && (nothingAssigned ? member.Assign is not null : member.Doubt != Doubt.None))
        {
            if (member.Doubt == Doubt.Unknown)
            {
                // If it is computed, time or a new formula may have changed it. Only a reset suggests state.
                marks = part.Json.IsBlank() || part.Json.ValueKind == JsonValueKind.True ? 0 : 1;
            }
            else if (!nothingAssigned && member.Assign is not null && part.Json.IsContainer())
            {
                // Another version may format the elements differently.
                marks = part.Shape.PartsOf(part.Json).Count(inner => inner.Member is null);
            }
            else
            {
                owner = member;
            }
        }

        IEnumerable<(ShapeMember, string)> own = owner is null ? Enumerable.Repeat((part.Member!, ""), marks)
            : part.Json.ValueKind switch
            {
                JsonValueKind.Null => [],
                JsonValueKind.Object or JsonValueKind.Array => [(owner, part.Name)],
                JsonValueKind.Number when part.Json.TryGetDecimal(out decimal number) =>
                    [(owner, $"{part.Name}={number:G29}")],
                _ => [(owner, $"{part.Name}={part.Json}")],
            };
        return own.Concat(part.Shape.PartsOf(part.Json)
            .Where(inner => inner.Member is null or { IsState: true }
                || (inner.Member.Doubt != Doubt.None && owner is null))
            .SelectMany(inner => ValuesOf(inner, owner, nothingAssigned)));
    }
}
