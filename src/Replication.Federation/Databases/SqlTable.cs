namespace Replication.Federation.Databases;

/// <summary>A validated copy of a mapping, and the SQL that PostgreSQL and SQLite have in common.</summary>
internal sealed class SqlTable
{
    private readonly string _rows;

    public SqlTable(SqlSourceOptions options, string? schema = null)
    {
        KeyType = Enum.IsDefined(options.KeyType) ? options.KeyType : throw new ArgumentException(
            $"KeyType is {options.KeyType}; it must be Text, Integer or Uuid.");
        Name = (schema is null ? "" : Quote(schema, "Schema") + ".") + Quote(options.Table, nameof(options.Table));
        KeyName = Quote(options.KeyColumn, nameof(options.KeyColumn));

        // Without the alias, SQLite may take a misspelled column for a string literal.
        Key = "t." + KeyName;
        Value = options.ValueColumn is null ? null : "t." + Quote(options.ValueColumn, nameof(options.ValueColumn));
        _rows = $"{Name} AS t WHERE " + (Value is null ? "" : $"{Value} IS DISTINCT FROM NULL AND ");
    }

    public string Name { get; }

    public string KeyName { get; }

    public string Key { get; }

    public SqlKeyType KeyType { get; }

    public string? Value { get; }

    public string MissingIndex(bool forGets, string statement) =>
        $"Every {(forGets ? "get" : "page of a scan")} reads all of {Name}, because no index suits it. "
        + $"Add one (for a view, to its table): {statement}";

    public string Select(string columns, string condition, string order, int rows) =>
        $"SELECT {columns} FROM {_rows}{condition} ORDER BY {order} LIMIT {rows}";

    /// <summary>Selects the first rows of a range of integer keys in byte order, through the numeric index.</summary>
    /// <remarks><paramref name="collation"/> is the one that compares bytes.</remarks>
    public string SelectIntegers(
        string columns, ReadOnlySpan<byte> from, ReadOnlySpan<byte> to, string collation, int rows)
    {
        string candidates = string.Join(" UNION ALL ", SqlKeys.IntegerIntervals(from, to).Select(interval =>
        {
            string between = $"{Key} BETWEEN {SqlKeys.Spell(interval.Min)} AND {SqlKeys.Spell(interval.Max)}";
            return $"SELECT k FROM ({Select($"{Key} AS k", between, interval.Min < 0 ? "1 DESC" : "1", rows)}) AS i";
        }));
        string condition = candidates.Length == 0
            ? "1 = 0"
            : $"{Key} IN (SELECT k FROM ({candidates}) AS c ORDER BY {AsText("k")} LIMIT {rows})";
        return Select(columns, condition, AsText(Key), rows);

        string AsText(string column) => $"CAST({column} AS TEXT) COLLATE {collation}";
    }

    private static string Quote(string name, string option) => string.IsNullOrEmpty(name) || name.Contains('\0')
        ? throw new ArgumentException($"{option} is empty or contains NUL. Set it to a name in the database.")
        : $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
}
