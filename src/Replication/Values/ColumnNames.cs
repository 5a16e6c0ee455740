using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Values;

/// <summary>Matches the column names in a database's row, such as <c>unit_price</c>, to a type's members.</summary>
internal static class ColumnNames
{
    /// <summary>Renames the columns that the serializer would skip although the type has a member for them.</summary>
    /// <exception cref="JsonException">Several columns fit one member.</exception>
    public static ReadOnlyMemory<byte> Map(ReadOnlyMemory<byte> row, JsonShape shape)
    {
        using JsonDocument? document = TryParse(row, shape);
        JsonEdits edits = new(row);
        Map(document?.RootElement ?? default, shape, edits);
        return edits.IsEmpty ? row : edits.ToArray();
    }

    private static JsonDocument? TryParse(ReadOnlyMemory<byte> row, JsonShape shape)
    {
        try
        {
            return shape.Model.Parse(row);
        }
        catch (JsonException)
        {
            // The serializer reports it, with the key.
            return null;
        }
    }

    private static void Map(JsonElement json, JsonShape declared, JsonEdits edits)
    {
        if (!json.IsContainer())
        {
            return;
        }

        declared = declared.Unwrap(json).Shape;
        JsonShape shape = declared.DerivedFor(json) ?? declared;
        if (shape.Kind != JsonTypeInfoKind.Object || json.ValueKind != JsonValueKind.Object)
        {
            foreach (JsonPart part in shape.Element.Kind == JsonTypeInfoKind.None ? [] : declared.PartsOf(json))
            {
                Map(part.Json, part.Shape, edits);
            }

            return;
        }

        HashSet<ShapeMember?> named = [.. json.EnumerateObject().Select(column => shape.Find(column.Name))];
        Dictionary<ShapeMember, string> mapped = [];
        foreach (JsonProperty column in json.EnumerateObject())
        {
            ShapeMember? member = shape.Find(column.Name);
            if (member is null && !declared.IsMetadata(column.Name) && Find(shape, column.Name, named) is { } match)
            {
                member = mapped.TryAdd(match, column.Name) ? match : throw new JsonException(
                    $"The columns '{mapped[match]}' and '{column.Name}' both fit {match}. Choose one with "
                    + "[JsonPropertyName].");
                edits.Rename(column, member.Name);
            }

            if (member is not null)
            {
                Map(column.Value, member.Shape, edits);
            }
        }
    }

    private static ShapeMember? Find(JsonShape shape, string column, HashSet<ShapeMember?> taken)
    {
        string wanted = Fold(column);
        return Array.Find(shape.Members, member => !member.IsExtensionData && !taken.Contains(member)
            && Fold(member.Name).Equals(wanted, StringComparison.OrdinalIgnoreCase));
    }

    private static string Fold(string name) => string.Concat(name.Split('_', '-', ' '));
}
