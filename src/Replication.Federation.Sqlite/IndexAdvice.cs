using Microsoft.Data.Sqlite;
using Replication.Federation.Databases;
using SQLitePCL;

namespace Replication.Federation.Sqlite;

/// <summary>Finds queries that read a whole table, and what ends that. Blocks.</summary>
internal sealed class IndexAdvice(SqliteConnection connection, SqlTable table)
{
    /// <summary>Returns null if an index serves the query.</summary>
    /// <param name="queryOf">Builds the query for a mapping.</param>
    /// <param name="isScan">Whether the query needs the keys in byte order.</param>
    public string? For(Func<SqlTable, string> queryOf, bool isScan)
    {
        if (!ReadsAllRows(queryOf(table)))
        {
            return null;
        }

        string problem = $"Every {(isScan ? "page of a scan" : "get")} reads all of {table.Name}";
        if (OriginOf() is not { } origin)
        {
            return $"{problem}, whose key is computed. In the view's table, index the expression "
                + $"{Indexed("KEY", isScan)}, where KEY is the view's definition of {table.KeyName}.";
        }

        SqlTable stored = new(origin);
        if (Exists("SELECT 1 FROM pragma_table_list WHERE name = $name AND type = 'virtual'", origin.Table))
        {
            return $"{problem}, and a virtual table takes no index. Mount an ordinary table.";
        }

        return ReadsAllRows(queryOf(stored))
            ? $"{problem}, because no index suits it. Add one: CREATE INDEX {FreeName(origin, isScan)} "
                + $"ON {stored.Name} ({Indexed(stored.KeyName, isScan)})"
            : $"{problem} or of a table in it, although its key has an index. Index the columns by which the view "
                + "joins, or simplify the view.";
    }

    private string Indexed(string key, bool isScan) =>
        !isScan ? key : table.KeyType == SqlKeyType.Uuid ? $"lower({key})" : $"{key} COLLATE BINARY";

    /// <summary>Returns the stored column that holds the keys; null if a view computes them.</summary>
    private SqliteSourceOptions? OriginOf()
    {
        using SqliteCommand command = new($"SELECT {table.Key} FROM {table.Name} AS t LIMIT 0", connection);
        using SqliteDataReader row = command.ExecuteReader();
        string? name = raw.sqlite3_column_table_name(row.Handle, 0).utf8_to_string();
        string? column = raw.sqlite3_column_origin_name(row.Handle, 0).utf8_to_string();
        return name is null || column is null
            ? null
            : new() { Table = name, KeyColumn = column, KeyType = table.KeyType };
    }

    private string FreeName(SqliteSourceOptions origin, bool isScan)
    {
        string stem = $"{origin.Table}_{origin.KeyColumn}_{(isScan ? "scan" : "key")}", name = stem;
        for (int i = 2; Exists("SELECT 1 FROM sqlite_schema WHERE name = $name COLLATE NOCASE", name); i++)
        {
            name = $"{stem}{i}";
        }

        return $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
    }

    private bool Exists(string sql, string name)
    {
        using SqliteCommand command = new(sql, connection);
        command.Parameters.AddWithValue("$name", name);
        return command.ExecuteScalar() is not null;
    }

    // A plan says SEARCH where an index narrows the rows, and SCAN otherwise. Building an automatic index reads all
    // rows too. A subquery has steps of its own, so reading its result does not count.
    private bool ReadsAllRows(string sql)
    {
        using SqliteCommand command = new($"EXPLAIN QUERY PLAN {sql}", connection);
        command.Parameters.AddWithValue("$key", "1");
        using SqliteDataReader steps = command.ExecuteReader();
        HashSet<string> subqueries = [];
        while (steps.Read())
        {
            switch (((string)steps["detail"]).Split(' '))
            {
                case ["CO-ROUTINE" or "MATERIALIZE", string name, ..]:
                    // The query calls the mounted view "t".
                    subqueries.UnionWith([name, "t"]);
                    break;
                case ["SCAN", "CONSTANT", "ROW"]:
                    break;
                case ["SCAN", string name, ..] when !subqueries.Contains(name):
                case ["SEARCH", string other, "USING", "AUTOMATIC", ..] when !subqueries.Contains(other):
                    return true;
            }
        }

        return false;
    }
}
