using System.Globalization;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>A place at which two JSON texts differ. A missing member equals null.</summary>
/// <param name="Path">The names that lead to it, with dots. Arrays do not show.</param>
/// <param name="Place">The path with the positions in arrays.</param>
/// <param name="Before">The first value's kind. <c>True</c> stands for both booleans.</param>
/// <param name="After">The second value's kind.</param>
/// <param name="Text">The second value.</param>
internal sealed record JsonDifference(
    string Path, string Place, JsonValueKind Before, JsonValueKind After, string? Text)
{
    /// <summary>Gets whether a value is gone, or has another type.</summary>
    public bool BreaksReaders => !IsNothing(Before) && After != Before && After != JsonValueKind.Null;

    /// <summary>Gets whether there was no value before.</summary>
    public bool IsAddition => IsNothing(Before);

    public static List<JsonDifference> Between(
        ReadOnlyMemory<byte> before, ReadOnlyMemory<byte> after, JsonDocumentOptions options)
    {
        using JsonDocument first = JsonDocument.Parse(before, options), second = JsonDocument.Parse(after, options);
        List<JsonDifference> found = [];
        Compare(first.RootElement, second.RootElement, "", "", found);
        return found;
    }

    /// <summary>Tells whether two paths are the same, or one leads into the other.</summary>
    public static bool Overlap(string path, string other) =>
        $"{path}.".StartsWith($"{other}.", StringComparison.OrdinalIgnoreCase)
        || $"{other}.".StartsWith($"{path}.", StringComparison.OrdinalIgnoreCase);

    /// <summary>Puts a text at this place, or removes the member for null. Does nothing if it has no owner.</summary>
    public void SetIn(JsonObject item, string? text)
    {
        string[] steps = Place.Split('/')[1..];
        JsonNode? owner = steps[..^1].Aggregate((JsonNode?)item, (node, step) =>
            node is JsonArray array ? array[int.Parse(step, CultureInfo.InvariantCulture)] : node?[step]);
        if (owner is JsonObject members && members.Remove(steps[^1]) && text is not null)
        {
            members[steps[^1]] = text;
        }
    }

    private static bool IsNothing(JsonValueKind kind) => kind is JsonValueKind.Undefined or JsonValueKind.Null;

    private static JsonValueKind KindOf(JsonElement json) =>
        json.ValueKind == JsonValueKind.False ? JsonValueKind.True : json.ValueKind;

    private static bool HaveSameBytes(JsonElement before, JsonElement after) =>
        before.ValueKind == after.ValueKind
        && JsonMarshal.GetRawUtf8Value(before).SequenceEqual(JsonMarshal.GetRawUtf8Value(after));

    private static Dictionary<string, JsonElement> MembersOf(JsonElement json)
    {
        Dictionary<string, JsonElement> members = [];
        foreach (JsonProperty member in json.EnumerateObject())
        {
            members[member.Name] = member.Value;
        }

        return members;
    }

    private static void Compare(
        JsonElement before, JsonElement after, string path, string place, List<JsonDifference> found)
    {
        if ((IsNothing(before.ValueKind) && IsNothing(after.ValueKind)) || HaveSameBytes(before, after))
        {
            return;
        }

        switch (before.ValueKind, after.ValueKind)
        {
            case (JsonValueKind.Object, JsonValueKind.Object):
                (Dictionary<string, JsonElement> first, Dictionary<string, JsonElement> second) =
                    (MembersOf(before), MembersOf(after));
                foreach (string name in first.Keys.Union(second.Keys).Order(StringComparer.Ordinal))
                {
                    Compare(
                        first.GetValueOrDefault(name), second.GetValueOrDefault(name),
                        path is "" ? name : $"{path}.{name}", $"{place}/{name}", found);
                }

                break;
            case (JsonValueKind.Array, JsonValueKind.Array) when before.GetArrayLength() == after.GetArrayLength():
                foreach ((int at, var pair) in before.EnumerateArray().Zip(after.EnumerateArray()).Index())
                {
                    Compare(pair.First, pair.Second, path, $"{place}/{at}", found);
                }

                break;
            case var (one, other) when one != other || !JsonElement.DeepEquals(before, after):
                found.Add(new(path, place, KindOf(before), KindOf(after), after.Compact()));
                break;
        }
    }
}
