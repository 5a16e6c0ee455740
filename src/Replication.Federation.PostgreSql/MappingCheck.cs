using System.Text;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Finds a wrong key type or a missing index from the plans of the real queries. It reads no rows.</summary>
internal sealed class MappingCheck(NpgsqlConnection connection, SqlTable table, PostgreSqlQueries queries)
{
    public async Task<string?> FindProblemAsync(CancellationToken token)
    {
        string type = await ReadKeyTypeAsync(token).ConfigureAwait(false);
        SqlKeyType suitable = type switch
        {
            "smallint" or "integer" or "bigint" => SqlKeyType.Integer,
            "numeric" or "oid" when table.KeyType == SqlKeyType.Integer => SqlKeyType.Integer,
            "uuid" => SqlKeyType.Uuid,
            _ => SqlKeyType.Text,
        };
        if (suitable != table.KeyType)
        {
            string effect = table.KeyType == SqlKeyType.Text ? "reads cannot use its index" : "reads fail";
            return $"The key column {table.KeyName} of {table.Name} has the type {type}, but KeyType is "
                + $"{table.KeyType}, so {effect}. Set KeyType to {suitable}.";
        }

        bool isText = suitable == SqlKeyType.Text;
        string indexed = isText ? $"({table.KeyName}::text) COLLATE \"C\"" : table.KeyName;
        string index = $"CREATE INDEX CONCURRENTLY ON {table.Name} ({indexed})";
        PageBuilder page = PageBuilder.ForKey(
            Encoding.UTF8.GetBytes(suitable == SqlKeyType.Uuid ? Guid.Empty.ToString() : "1"));
        if (ReadsAllRows(await ExplainAsync(queries.Get(page), token).ConfigureAwait(false)))
        {
            return table.MissingIndex(forGets: true, index);
        }

        // A scan of integers always sorts its few candidates.
        string scan = await ExplainAsync(queries.Scan(page), token).ConfigureAwait(false);
        return ReadsAllRows(scan) || (suitable != SqlKeyType.Integer && Has(scan, "Relation Name") && Has(scan, "Sort"))
            ? table.MissingIndex(forGets: false, index)
            : null;
    }

    private static bool Has(string plan, string term) => plan.Contains($"\"{term}\"", StringComparison.Ordinal);

    private static bool ReadsAllRows(string plan) =>
        Has(plan, "Seq Scan") || (Has(plan, "Index Name") && !Has(plan, "Index Cond"));

    private async Task<string> ReadKeyTypeAsync(CancellationToken token)
    {
        using NpgsqlCommand command = new($"SELECT {table.Key} FROM {table.Name} AS t LIMIT 0", connection);
        NpgsqlDataReader rows = await command.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        return rows.GetPostgresType(0).Name;
    }

    // With these settings the planner uses an index if it can, however small the table is. They end with the batch.
    private async Task<string> ExplainAsync(NpgsqlBatchCommand query, CancellationToken token)
    {
        query.CommandText = $"EXPLAIN (FORMAT JSON, COSTS OFF) {query.CommandText}";
        using NpgsqlBatch batch = new(connection)
        {
            BatchCommands =
            {
                new("SELECT set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true)"), query,
            },
        };
        NpgsqlDataReader rows = await batch.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        await rows.NextResultAsync(token).ConfigureAwait(false);
        await rows.ReadAsync(token).ConfigureAwait(false);
        return rows.GetString(0);
    }
}
