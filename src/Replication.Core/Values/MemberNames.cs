using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Renames the members of a JSON value that the serializer would skip, although the type has a member for
/// them.</summary>
internal sealed class MemberNames(JsonEdits edits, bool areColumns)
{
    /// <summary>Matches names of another casing, or from before a naming policy.</summary>
    /// <remarks>Making the options ignore case would also change JsonObject members, and refuse names that differ in
    /// case.</remarks>
    public static ReadOnlyMemory<byte> Respell(ReadOnlyMemory<byte> json, JsonShape shape) =>
        Rename(json, shape, areColumns: false);

    /// <summary>Matches the column names in a database's row, such as <c>unit_price</c>.</summary>
    /// <exception cref="JsonException">Several columns fit one member.</exception>
    public static ReadOnlyMemory<byte> MapColumns(ReadOnlyMemory<byte> row, JsonShape shape) =>
        Rename(row, shape, areColumns: true);

    private static ReadOnlyMemory<byte> Rename(ReadOnlyMemory<byte> json, JsonShape shape, bool areColumns)
    {
        // The serializer reports invalid JSON, with the key.
        using JsonDocument? document = Attempt.OrDefault(() => shape.Model.Parse(json));
        JsonEdits edits = new(json);
        new MemberNames(edits, areColumns).Visit(document?.RootElement ?? default, shape);
        return edits.IsEmpty ? json : edits.ToArray();
    }

    private static string Fold(string name) => string.Concat(name.Split('_', '-', ' '));

    private void Visit(JsonElement json, JsonShape declared)
    {
        declared = declared.Unwrap(json).Shape;
        JsonShape shape = declared.DerivedFor(json) ?? declared;
        if (shape.Kind != JsonTypeInfoKind.Object || json.ValueKind != JsonValueKind.Object)
        {
            foreach (JsonPart part in shape.Element.Kind == JsonTypeInfoKind.None ? [] : declared.PartsOf(json))
            {
                Visit(part.Json, part.Shape);
            }

            return;
        }

        Dictionary<ShapeMember, string>? columns = areColumns ? [] : null;
        foreach (JsonProperty property in json.EnumerateObject())
        {
            string name = property.Name;
            ShapeMember? member = areColumns ? shape.Find(name) : shape.FindExactly(name);
            if (member is null && !declared.IsMetadata(name) && Match(json, shape, name) is { } match)
            {
                member = columns?.TryAdd(match, name) != false ? match : throw new JsonException(
                    $"The columns '{columns[match]}' and '{name}' both fit {match}. Choose one with "
                    + "[JsonPropertyName].");
                edits.Rename(property, member.Name);
            }

            if (member is not null && property.Value.IsContainer())
            {
                Visit(property.Value, member.Shape);
            }
        }
    }

    private ShapeMember? Match(JsonElement json, JsonShape shape, string name) => areColumns
        ? Array.Find(shape.Members, member => !member.IsExtensionData
            && Fold(member.Name).Equals(Fold(name), StringComparison.OrdinalIgnoreCase)
            && json.EnumerateObject().All(column => shape.Find(column.Name) != member))
        : shape.Find(name) is { } other && !json.TryGetProperty(other.Name, out _) ? other : null;
}
