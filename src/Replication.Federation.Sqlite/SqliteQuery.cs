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
        object? key = table.KeyType switch
        {
            SqlKeyType.Integer => SqlKeys.ParseInteger(page.From),
            SqlKeyType.Uuid => SqlKeys.ParseUuid(page.From)?.ToString(),
            _ => page.From,
        };
        Fill(page, GetSql(page), key);
        if (page.Count == 0)
        {
            CheckKeyType();
        }
    }

    public void Scan(PageBuilder page)
    {
        CheckKeyType();
        Fill(page, ScanSql(page), page.From);
    }

    /// <summary>Finds a wrong encoding or key type, or missing indexes.</summary>
    public List<string> FindProblems()
    {
        try
        {
            CheckEncoding();
            CheckKeyType();
        }
        catch (ReplicationException e)
        {
            return [e.Message];
        }

        List<string> problems = [];
        PageBuilder page = new(default, default, 1);
        if (ReadsAllRows(GetSql(page)))
        {
            problems.Add(table.MissingIndex(forGets: true, Index("key", table.KeyName)));
        }

        // Scans of integers use the same index as gets.
        if (table.KeyType != SqlKeyType.Integer && ReadsAllRows(ScanSql(page)))
        {
            string key = table.KeyType == SqlKeyType.Uuid ? $"lower({table.KeyName})" : table.KeyName;
            problems.Add(table.MissingIndex(forGets: false, Index("scan", $"{key} COLLATE BINARY")));
        }

        return problems;

        string Index(string suffix, string of) => $"CREATE INDEX {table.Name[..^1]}_{suffix}\" ON {table.Name} ({of})";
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

    private string GetSql(PageBuilder page)
    {
        string condition = table.KeyType switch
        {
            SqlKeyType.Integer => $"{table.Key} = $key",
            SqlKeyType.Uuid => $"{table.Key} IN ($key, upper($key))",
            _ => $"{table.Key} = {Bound} AND {Exact} = {Bound}",
        };
        return table.Select(Columns, condition, "1", page.Rows);
    }

    // Rows are produced on demand, so it is enough that the page applies the upper bound.
    private string ScanSql(PageBuilder page)
    {
        string binary = $"{table.Key} COLLATE BINARY", lower = $"lower({table.Key})";
        string columns = page.KeysOnly ? table.Key : Columns;
        return table.KeyType switch
        {
            SqlKeyType.Integer => table.SelectIntegers(columns, page.From, page.To, "BINARY", page.Rows),
            SqlKeyType.Uuid => table.Select(columns, $"{lower} >= +{Bound}", lower, page.Rows),
            _ => table.Select(columns, $"{binary} >= {Bound} AND {Exact} >= {Bound}", binary, page.Rows),
        };
    }

    // A plan says SEARCH where an index narrows the rows, and SCAN otherwise.
    private bool ReadsAllRows(string sql)
    {
        using SqliteCommand command = new($"EXPLAIN QUERY PLAN {sql}", connection);
        command.Parameters.AddWithValue("$key", "1");
        using SqliteDataReader steps = command.ExecuteReader();
        while (steps.Read())
        {
            if (steps["detail"] is string step && step.StartsWith("SCAN ", StringComparison.Ordinal))
            {
                return true;
            }
        }

        return false;
    }

    private void CheckEncoding()
    {
        using SqliteCommand pragma = new("PRAGMA encoding", connection);
        if (pragma.ExecuteScalar() is not "UTF-8" and var encoding)
        {
            throw new ReplicationException($"The SQLite file has the encoding {encoding}; it must be UTF-8.");
        }
    }

    private void Fill(PageBuilder page, string sql, object? key)
    {
        CheckEncoding();
        using SqliteCommand command = new(sql, connection);
        command.Parameters.AddWithValue("$key", key ?? DBNull.Value);
        using SqliteDataReader rows = command.ExecuteReader();
        bool hasRoom = true;
        while (hasRoom && rows.Read())
        {
            hasRoom = page.TryAdd(Key(rows, 0), page.KeysOnly ? [] : table.Value is null ? Json(rows) : Bytes(rows, 1));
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
