using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication.Federation.Adapters;

/// <summary>Compares a table's columns with the members of a collection's type.</summary>
internal static class RowColumns
{
    /// <summary>Refuses a row that would leave a member at its default. A row has every column, even a NULL one.
    /// </summary>
    /// <exception cref="JsonException">A member has no column, or several.</exception>
    public static void RequireAll(ReadOnlyMemory<byte> row, JsonShape declared, string table)
    {
        // The serializer reports a row that it cannot parse, with the key.
        ReadOnlyMemory<byte> mapped = MemberNames.MapColumns(row, declared);
        using JsonDocument? document = Attempt.OrDefault(() => declared.Model.Parse(mapped));
        if (document?.RootElement is not { ValueKind: JsonValueKind.Object } json)
        {
            return;
        }

        JsonShape shape = declared.DerivedFor(json) ?? declared;
        ShapeMember[] missing =
        [
            .. shape.Members.Except(json.EnumerateObject().Select(column => shape.Find(column.Name)))
                .OfType<ShapeMember>().Where(member => NeedsColumn(member, shape)),
        ];
        if (missing.Length > 0)
        {
            IEnumerable<string> columns = declared.Model.ParseOwn(row.ToArray()).EnumerateObject().Select(c => c.Name);
            throw new JsonException(
                $"The table {table} has no column for {string.Join<ShapeMember>(", ", missing)}. Its columns are "
                + $"'{string.Join("', '", columns)}'. Name the column with [JsonPropertyName]. If the member has none, "
                + "mark it with [JsonIgnore], or give its constructor parameter a default value.");
        }
    }

    // A condition such as WhenWritingNull also says that the member may be absent.
    private static bool NeedsColumn(ShapeMember member, JsonShape owner) =>
        member is { IsAssigned: true, IsExtensionData: false }
        && owner.Info!.Properties.FirstOrDefault(each => each.Name == member.Name) is JsonPropertyInfo property
        && property.AssociatedParameter?.HasDefaultValue != true
        && PrivateState.ConditionOf(property.AttributeProvider) is null or JsonIgnoreCondition.Never;
}
