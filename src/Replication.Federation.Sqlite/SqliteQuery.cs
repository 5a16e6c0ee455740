using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using Microsoft.Data.Sqlite;
using Replication.Federation.Databases;
using SQLitePCL;

namespace Replication.Federation.Sqlite;

/// <summary>Runs one read on an open connection. Blocks.</summary>
internal sealed class SqliteQuery(SqliteConnection connection, SqlTable table)
{
    // Keys are bound as bytes, because they need not be valid UTF-8. The plus removes the cast's affinity, with which
    // SQLite would not use an index on an expression.
    private const string Bound = "+CAST($key AS TEXT)";

    // The numbers that lie just outside the intervals in which a scan looks for integers, such as 9.5 and -0.5.
    private static readonly long[] Gaps =
    [
        -1, .. SqlKeys.IntegerIntervals([], []).Where(interval => interval is (> long.MinValue, < long.MaxValue))
            .Select(interval => interval.Min < 0 ? interval.Min - 1 : interval.Max),
    ];

    private string Columns => $"{table.Key}, {table.Value ?? "t.*"}";

    // The plus removes the column's affinity, which could turn a bound such as "5" into a number. It also rules out
    // an index, so queries combine this with a plain comparison.
    private string Exact => $"+{table.Key} COLLATE BINARY";

    public PageBuilder Get(PageBuilder page)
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

        return page;
    }

    public PageBuilder Scan(PageBuilder page)
    {
        CheckKeyType();
        if (table.KeyType == SqlKeyType.Integer
            && HasRow(string.Join(" OR ", Gaps.Select(gap =>
                $"({table.Key} > {SqlKeys.Spell(gap)} AND {table.Key} < {SqlKeys.Spell(gap + 1)})"))))
        {
            throw WrongKey();
        }

        Fill(page, ScanSql(page), page.From);
        return page;
    }

    /// <summary>Finds a wrong encoding, keys that the mapping cannot represent, and missing indexes.</summary>
    public List<string> FindProblems()
    {
        try
        {
            CheckEncoding();
            CheckKeyType();
        }
        catch (Exception e) when (e is ReplicationException or NotSupportedException)
        {
            return [e.Message];
        }

        // Any column can hold any type, so only the rows can tell.
        string hex = "[0-9a-f]", uuid = string.Join('-', ((int[])[8, 4, 4, 4, 12])
            .Select(digits => string.Concat(Enumerable.Repeat(hex, digits))));
        string? isWrong = table.KeyType switch
        {
            SqlKeyType.Integer => $"typeof({table.Key}) = 'real'",
            SqlKeyType.Uuid => $"NOT ({table.Key} GLOB '{uuid}' OR {table.Key} GLOB '{uuid.ToUpperInvariant()}')",
            _ => null,
        };
        if (isWrong is not null && HasRow(isWrong))
        {
            return [WrongKey().Message];
        }

        PageBuilder page = new(default, default, 1);
        IndexAdvice advice = new(connection, table);
        string?[] problems =
        [
            advice.For(of => new SqliteQuery(connection, of).GetSql(page), isScan: false),

            // Scans of integers use the same index as gets.
            table.KeyType == SqlKeyType.Integer
                ? null
                : advice.For(of => new SqliteQuery(connection, of).ScanSql(page), isScan: true),
            HasRow($"{table.Key} IS NULL OR ({table.Key} = '' AND {Exact} = '')")
                ? $"{table.Name} has rows whose key is NULL or empty, which no read returns. Give them keys, or "
                    + "mount a view without them."
                : null,
        ];
        return [.. problems.OfType<string>()];
    }

    private static byte[] Bytes(SqliteDataReader row, int column) =>
        raw.sqlite3_column_blob(row.Handle, column).ToArray();

    // SQLite rounds a REAL to 15 digits when it converts it to text.
    private static byte[] Value(SqliteDataReader row)
    {
        double? real = raw.sqlite3_column_type(row.Handle, 1) == raw.SQLITE_FLOAT ? row.GetDouble(1) : null;
        byte[] text = Bytes(row, 1);
        return real is { } exact && double.IsFinite(exact) && double.Parse(text, CultureInfo.InvariantCulture) != exact
            ? Encoding.UTF8.GetBytes(exact.ToString(CultureInfo.InvariantCulture))
            : text;
    }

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
                case var _ when Bytes(row, i) is var text && Utf8.IsValid(text):
                    json.WriteStringValue(text);
                    break;
                default:
                    throw new NotSupportedException($"The column '{row.GetName(i)}' has text that is not UTF-8, which "
                        + "JSON cannot hold. Make it the ValueColumn, or mount a view that casts it to BLOB.");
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
            SqlKeyType.Uuid => table.Select(columns, $"{lower} >= {Bound}", lower, page.Rows),
            _ => table.Select(columns, $"{binary} >= {Bound} AND {Exact} >= {Bound}", binary, page.Rows),
        };
    }

    private bool HasRow(string condition)
    {
        using SqliteCommand command = new($"SELECT 1 FROM {table.Name} AS t WHERE {condition} LIMIT 1", connection);
        return command.ExecuteScalar() is not null;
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
        page.Clear();
        CheckEncoding();
        using SqliteCommand command = new(sql, connection);
        command.Parameters.AddWithValue("$key", key ?? DBNull.Value);
        using SqliteDataReader rows = command.ExecuteReader();
        bool hasRoom = true;
        while (hasRoom && rows.Read())
        {
            hasRoom = page.TryAdd(Key(rows, 0), page.KeysOnly ? [] : table.Value is null ? Json(rows) : Value(rows));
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
        _ => throw WrongKey(),
    };

    // Unlike a failure, this does not open the circuit for the keys that can be read.
    private NotSupportedException WrongKey() => new($"{table.Name} has a key that does not match KeyType "
        + $"{table.KeyType}. Correct KeyType, or mount a view that converts the column.");
}
