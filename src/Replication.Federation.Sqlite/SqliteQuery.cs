using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Data.Sqlite;
using Replication.Errors;
using Replication.Federation.Databases;
using SQLitePCL;

namespace Replication.Federation.Sqlite;

/// <summary>Runs one read on an open connection. Blocks.</summary>
internal sealed class SqliteQuery(SqliteConnection connection, SqlTable table)
{
    // Keys are bound as bytes, because they need not be valid UTF-8.
    private const string Bound = "CAST($key AS TEXT)";

    private string Columns => $"{table.Key}, {table.Value ?? "t.*"}";

    // The plus removes the column's affinity, which could turn a bound such as "5" into a number. It also rules out
    // an index, so queries combine this with a plain comparison.
    private string Exact => $"+{table.Key} COLLATE BINARY";

    public void Get(PageBuilder page)
    {
        (string Condition, object? Key) lookup = table.KeyType switch
        {
            SqlKeyType.Integer => ($"{table.Key} = $key", SqlKeys.ParseInteger(page.From)),
            SqlKeyType.Uuid => ($"{table.Key} IN ($key, upper($key))", SqlKeys.ParseUuid(page.From)?.ToString()),
            _ => ($"{table.Key} = {Bound} AND {Exact} = {Bound}", page.From),
        };
        Fill(page, table.Select(Columns, lookup.Condition, "1", page.Rows), lookup.Key);
        if (page.IsEmpty)
        {
            CheckKeyType();
        }
    }

    // Rows are produced on demand, so it is enough that the page applies the upper bound.
    public void Scan(PageBuilder page)
    {
        string binary = $"{table.Key} COLLATE BINARY", lower = $"lower({table.Key})";
        string sql = table.KeyType switch
        {
            SqlKeyType.Integer => table.SelectIntegers(Columns, page.From, page.To, "BINARY", page.Rows),
            SqlKeyType.Uuid => table.Select(Columns, $"{lower} >= +{Bound}", lower, page.Rows),
            _ => table.Select(Columns, $"{binary} >= {Bound} AND {Exact} >= {Bound}", binary, page.Rows),
        };
        CheckKeyType();
        Fill(page, sql, page.From);
    }

    private static byte[] Bytes(SqliteDataReader row, int column) =>
        raw.sqlite3_column_blob(row.Handle, column).ToArray();

    private static byte[] Json(SqliteDataReader row)
    {
        ArrayBufferWriter<byte> buffer = new();
        using Utf8JsonWriter json = new(buffer, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        json.WriteStartObject();
        for (int i = 1; i < row.FieldCount; i++)
        {
            json.WritePropertyName(row.GetName(i));
            switch (row.GetValue(i))
            {
                case DBNull:
                    json.WriteNullValue();
                    break;
                case long integer:
                    json.WriteNumberValue(integer);
                    break;
                case double real when double.IsFinite(real):
                    json.WriteNumberValue(real);
                    break;
                case byte[] blob:
                    json.WriteBase64StringValue(blob);
                    break;
                default:
                    json.WriteStringValue(Bytes(row, i));
                    break;
            }
        }

        json.WriteEndObject();
        json.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private void Fill(PageBuilder page, string sql, object? key)
    {
        using SqliteCommand pragma = new("PRAGMA encoding", connection);
        if (pragma.ExecuteScalar() is not "UTF-8" and var encoding)
        {
            throw new ReplicationException($"The SQLite file has the encoding {encoding}; it must be UTF-8.");
        }

        using SqliteCommand command = new(sql, connection);
        command.Parameters.AddWithValue("$key", key ?? DBNull.Value);
        using SqliteDataReader rows = command.ExecuteReader();
        bool hasRoom = true;
        while (hasRoom && rows.Read())
        {
            hasRoom = page.TryAdd(Key(rows, 0), table.Value is null ? Json(rows) : Bytes(rows, 1));
        }
    }

    // SQLite compares different types without an error, so a wrong KeyType would look like an empty table.
    // Values sort by type first, which puts any other type at one of the two ends.
    private void CheckKeyType()
    {
        using SqliteCommand command = new(
            $"SELECT (SELECT min({table.Key}) FROM {table.Name} AS t), "
                + $"(SELECT max({table.Key}) FROM {table.Name} AS t)",
            connection);
        using SqliteDataReader row = command.ExecuteReader();
        row.Read();
        if (!row.IsDBNull(0))
        {
            _ = (Key(row, 0), Key(row, 1));
        }
    }

    private byte[] Key(SqliteDataReader row, int column) => (table.KeyType, row.GetValue(column)) switch
    {
        (SqlKeyType.Text, string) or (SqlKeyType.Integer, long) => Bytes(row, column),
        (SqlKeyType.Uuid, string text) when Guid.TryParse(text, out Guid uuid) && uuid.ToString() is var lower
            && ((string[])[lower, lower.ToUpperInvariant()]).Contains(text) => Encoding.UTF8.GetBytes(lower),
        _ => throw new ReplicationException(
            $"{table.Name} has a key that does not match KeyType {table.KeyType}. "
                + "Correct KeyType, or mount a view that converts the column."),
    };
}
