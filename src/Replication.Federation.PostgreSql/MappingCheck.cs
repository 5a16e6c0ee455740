using System.Text;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Finds a wrong key type, a missing index and rows that reads would not return.</summary>
internal sealed class MappingCheck(NpgsqlConnection connection, SqlTable table, PostgreSqlQueries queries)
{
    // An index accepts only a conversion that depends on no setting.
    private const string HasStableText = """
        SELECT coalesce(
            (SELECT castfunc = 0 AND castmethod = 'b' OR provolatile = 'i' FROM pg_cast
                LEFT JOIN pg_proc p ON p.oid = castfunc WHERE castsource = t.oid AND casttarget = 'text'::regtype),
            (SELECT provolatile = 'i' FROM pg_proc WHERE oid = t.typoutput))
        FROM pg_type t WHERE t.oid = $1
        """;

    private TableShape Shape => queries.Shape;

    public async Task<List<string>> FindProblemsAsync(CancellationToken token)
    {
        string? first = TypeProblem() ?? await IndexProblemAsync(token).ConfigureAwait(false);

        // Without an index, the search would read the whole table.
        if (first is null && await IsTrueAsync(new(queries.HasUnmappedRow()), token).ConfigureAwait(false))
        {
            first = $"{table.Name} has rows whose {table.KeyName} is NULL or empty, which no read returns. "
                + "Give them keys, or map a view without them.";
        }

        string? hidden = Shape.HidingTable is null ? null
            : $"Row-level security on {Shape.HidingTable} may hide rows of {table.Name}, so results are marked as "
                + "filtered. To read all rows, give the user (for a view, its owner) BYPASSRLS or a policy "
                + "USING (true).";
        return [.. new[] { first, hidden, TableReader.EncodingProblem(connection, table) }.OfType<string>()];
    }

    private static bool Has(string plan, string term) => plan.Contains($"\"{term}\"", StringComparison.Ordinal);

    private static bool ReadsAllRows(string plan) =>
        Has(plan, "Seq Scan") || (Has(plan, "Index Name") && !Has(plan, "Index Cond"));

    // A view of constants has no table to index.
    private static int CountSorts(string plan) => Has(plan, "Relation Name") ? plan.AsSpan().Count("\"Sort\"") : 0;

    private string? TypeProblem()
    {
        string type = Shape.Types.Key;
        SqlKeyType suitable = type.Split('(')[0] switch
        {
            "smallint" or "integer" or "bigint" => SqlKeyType.Integer,
            "numeric" or "oid" or "real" or "double precision" when table.KeyType == SqlKeyType.Integer =>
                SqlKeyType.Integer,
            "uuid" => SqlKeyType.Uuid,
            _ => SqlKeyType.Text,
        };
        string effect = table.KeyType == SqlKeyType.Text ? "reads cannot use its index" : "reads fail";
        return suitable == table.KeyType ? null
            : $"The key column {table.KeyName} of {table.Name} has the type {type}, but KeyType is "
                + $"{table.KeyType}, so {effect}. Set KeyType to {suitable}.";
    }

    private async Task<string?> IndexProblemAsync(CancellationToken token)
    {
        PageBuilder page = PageBuilder.ForKey(Encoding.UTF8.GetBytes(Shape.Order switch
        {
            KeyOrder.Uuid => Guid.Empty.ToString(),
            KeyOrder.Date => "2000-01-01",
            _ => "1",
        }));
        (string sql, NpgsqlParameter key) = queries.Get(page.From);
        bool forGets = ReadsAllRows(await ExplainAsync(new(sql) { Parameters = { key } }, token).ConfigureAwait(false));

        // A merge of runs always sorts its few candidates, so its plan does not show whether the runs are in order.
        string scan = await ExplainAsync(queries.Scan(page, []), token).ConfigureAwait(false);
        bool lacksOrder = await LacksOrderAsync(token).ConfigureAwait(false);
        bool forScans = ReadsAllRows(scan) || (queries.MergesRuns ? lacksOrder : CountSorts(scan) > 0);

        // A get may still be fast with a hash index, or with a skip scan over few distinct values.
        string? problem = forGets ? $"Every get reads all of {table.Name}, because no index suits it."
            : !forScans ? null
            : lacksOrder ? $"Every get and every page of a scan may read all of {table.Name}, because no index "
                + $"supplies its rows in the order of {table.KeyName}."
            : $"Every page of a scan reads all of {table.Name}, because no index suits it.";
        return problem is null ? null : $"{problem} {await AdviceAsync(token).ConfigureAwait(false)}";
    }

    // An index on (tenant, id) takes a condition on id, but checks it against every entry, or since PostgreSQL 18
    // searches once for each tenant. The plan shows neither. An index finds a key in one search if it also supplies
    // the keys in order, as that one does for a view of one tenant. A view may need sorts of its own.
    private async Task<bool> LacksOrderAsync(CancellationToken token) =>
        CountSorts(await ExplainAsync(new(queries.FirstRow(inKeyOrder: true)), token).ConfigureAwait(false))
        > CountSorts(await ExplainAsync(new(queries.FirstRow(inKeyOrder: false)), token).ConfigureAwait(false));

    private async Task<string> AdviceAsync(CancellationToken token)
    {
        bool isText = Shape.Order is KeyOrder.Text or KeyOrder.Fraction;
        NpgsqlParameter<long> type = new() { TypedValue = Shape.Types.KeyOid };
        if (isText && !await IsTrueAsync(new(HasStableText) { Parameters = { type } }, token).ConfigureAwait(false))
        {
            return $"PostgreSQL cannot index the text of the type {Shape.Types.Key}. Add a text column that holds the "
                + "key, and make it the KeyColumn.";
        }

        string column = Indexed(table.KeyName);
        return Shape switch
        {
            { Kind: 'v' or 'f' } => $"In each table behind it, index ({Indexed("KEY")}), where KEY is the column or "
                + $"expression that supplies {table.KeyName}.",

            // PostgreSQL cannot build the index of a partitioned table concurrently.
            { Kind: 'p' } => $"Add one, which blocks writes while it is built: CREATE INDEX ON {table.Name} ({column})",
            { HasChildren: true } => $"Add one to it and to each table that inherits from it: {Concurrently()}",
            _ => $"Add one: {Concurrently()}",
        };

        string Concurrently() => $"CREATE INDEX CONCURRENTLY ON {table.Name} ({column})";

        string Indexed(string key) => isText ? $"({key}::text) COLLATE \"C\"" : key;
    }

    private async Task<bool> IsTrueAsync(NpgsqlBatchCommand query, CancellationToken token) =>
        await PreferIndexesAsync(query, token).ConfigureAwait(false) is true;

    private async Task<string> ExplainAsync(NpgsqlBatchCommand query, CancellationToken token)
    {
        query.CommandText = $"EXPLAIN (FORMAT JSON, COSTS OFF) {query.CommandText}";
        return (string)await PreferIndexesAsync(query, token).ConfigureAwait(false);
    }

    // With these settings the planner uses an index if it can, however small the table is. They end with the batch.
    private async Task<object> PreferIndexesAsync(NpgsqlBatchCommand query, CancellationToken token)
    {
        using NpgsqlBatch batch = new(connection)
        {
            BatchCommands =
            {
                new("SELECT set_config(s, 'off', true) FROM unnest(ARRAY['enable_seqscan', 'enable_sort', 'jit']) s"),
                query,
            },
        };
        NpgsqlDataReader rows = await batch.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        await rows.NextResultAsync(token).ConfigureAwait(false);
        await rows.ReadAsync(token).ConfigureAwait(false);
        return rows.GetValue(0);
    }
}
