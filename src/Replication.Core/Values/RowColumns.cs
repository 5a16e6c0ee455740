using System.Text.Json;

namespace Replication.Values;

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

        ShapeMember[] missing = MissingMembers.In(json, declared.DerivedFor(json) ?? declared);
        if (missing.Length > 0)
        {
            IEnumerable<string> columns = declared.Model.ParseOwn(row.ToArray()).EnumerateObject().Select(c => c.Name);
            throw new JsonException(
                $"The table {table} has no column for {string.Join<ShapeMember>(", ", missing)}. Its columns are "
                + $"'{string.Join("', '", columns)}'. Name the column with [JsonPropertyName]. If the member has none, "
                + "mark it with [JsonIgnore], or give its constructor parameter a default value.");
        }
    }
}
