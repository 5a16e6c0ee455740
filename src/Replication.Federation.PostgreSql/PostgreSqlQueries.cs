using Npgsql;
using NpgsqlTypes;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Builds queries that return a key and a value as bytes, in byte order.</summary>
internal sealed class PostgreSqlQueries(SqlTable table)
{
    private const string ByteOrder = "\"C\"";

    private readonly string _ordered =
        table.KeyType == SqlKeyType.Text ? $"{table.Key}::text COLLATE {ByteOrder}" : table.Key;

    // The planner does not evaluate concat. With a cast, a view's constant text could fail in the unused branch.
    private readonly string _columns = $"{Utf8(table.Key)}, " + (table.Value is { } value
        ? $"CASE WHEN pg_typeof({value}) = 'bytea'::regtype "
            + $"THEN concat({value})::bytea ELSE {Utf8(value)} END"
        : Utf8("row_to_json(t.*)"));

    // A user may have the right to select only the mapped columns.
    private readonly string _inputs =
        table.Value is null ? "t.*" : table.Value == table.Key ? table.Key : $"{table.Key}, {table.Value}";

    public NpgsqlBatchCommand Get(PageBuilder page) => table.KeyType switch
    {
        SqlKeyType.Integer => Select(page, $"{table.Key} = $1", SqlKeys.ParseInteger(page.From)),
        SqlKeyType.Uuid => Select(page, $"{table.Key} = $1", SqlKeys.ParseUuid(page.From)),

        // The first comparison uses the column's own index. The second is exact even if its collation ignores case.
        _ => Select(page, $"{table.Key}::text = $1 AND {_ordered} = $1", SqlKeys.ParseText(page.From)),
    };

    public NpgsqlBatchCommand Scan(PageBuilder page)
    {
        if (table.KeyType == SqlKeyType.Integer)
        {
            return Encode(page, table.SelectIntegers(InputsOf(page), page.From, page.To, ByteOrder, page.Rows));
        }

        return page.To.Length > 0 && Ceiling(page.To) is { } to
            ? Select(page, $"{_ordered} >= $1 AND {_ordered} < $2", Ceiling(page.From), to)
            : Select(page, $"{_ordered} >= $1", Ceiling(page.From));
    }

    private static string Utf8(string expression) => $"convert_to({expression}::text, 'UTF8')";

    private object? Ceiling(byte[] bound) =>
        table.KeyType == SqlKeyType.Uuid ? SqlKeys.UuidCeiling(bound) : SqlKeys.TextCeiling(bound);

    private string InputsOf(PageBuilder page) => page.KeysOnly ? table.Key : _inputs;

    // In a single query, PostgreSQL would encode every row that it sorts. The outer query keeps the order, which
    // PageBuilder verifies. A second ORDER BY would hold back all rows until the last is encoded.
    private NpgsqlBatchCommand Encode(PageBuilder page, string limited) =>
        new($"SELECT {(page.KeysOnly ? $"{Utf8(table.Key)}, ''::bytea" : _columns)} FROM ({limited}) AS t");

    // A null key matches no row.
    private NpgsqlBatchCommand Select(PageBuilder page, string condition, params ReadOnlySpan<object?> keys)
    {
        NpgsqlBatchCommand command = Encode(page, table.Select(InputsOf(page), condition, _ordered, page.Rows));
        NpgsqlDbType type = table.KeyType switch
        {
            SqlKeyType.Integer => NpgsqlDbType.Bigint,
            SqlKeyType.Uuid => NpgsqlDbType.Uuid,
            _ => NpgsqlDbType.Text,
        };
        foreach (object? key in keys)
        {
            command.Parameters.AddWithValue(type, key ?? DBNull.Value);
        }

        return command;
    }
}
