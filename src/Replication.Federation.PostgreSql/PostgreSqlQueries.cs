using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Npgsql;
using NpgsqlTypes;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>Builds the queries for one shape of a table. They return bytes, in the byte order of the keys.</summary>
internal sealed partial class PostgreSqlQueries
{
    private static readonly Int128 WidestInteger = Int128.Parse(new string('9', 38), CultureInfo.InvariantCulture);

    private readonly SqlTable _table;
    private readonly string _key, _text, _value, _inputs, _rareDates, _get;

    public PostgreSqlQueries(SqlTable table, TableShape shape)
    {
        (_table, Shape, _key) = (table, shape, table.Key);
        _text = $"{_key}::text COLLATE \"C\"";
        _rareDates = $"({_key} < '0001-01-01' OR {_key} > '9999-12-31')";
        Status = $"pg_is_in_recovery(), row_security_active('{shape.Oid}'::oid)";

        // The planner does not evaluate concat. With a cast, a view's constant text could fail in the unused branch.
        _value = table.Value is not { } value ? Utf8("row_to_json(t.*)")
            : shape.HasPlainValue ? value
            : $"CASE WHEN pg_typeof({value}) = 'bytea'::regtype THEN concat({value})::bytea "
                + $"ELSE convert_to({value}::text, 'UTF8') END";

        // A user may have the right to select only the mapped columns.
        _inputs = table.Value is null ? "t.*" : table.Value == _key ? _key : $"{_key}, {table.Value}";
        _get = GetWhere(shape.Order switch
        {
            KeyOrder.Integer or KeyOrder.Uuid => $"{_key} = $1",
            KeyOrder.WideInteger or KeyOrder.Fraction => $"{_key} = $1::numeric AND {_text} = $1",
            KeyOrder.Date => $"{_key} = $1::date",

            // The first comparison uses the column's own index. The second is exact even if its collation ignores case.
            _ => $"{_key}::text = $1 AND {_text} = $1",
        });
    }

    public TableShape Shape { get; }

    /// <summary>Gets two columns: whether the server is a standby, and whether row-level security applies.</summary>
    public string Status { get; }

    /// <summary>Gets whether a scan merges runs of keys from the column's own index.</summary>
    public bool MergesRuns => Shape.Order is KeyOrder.Integer or KeyOrder.WideInteger or KeyOrder.Date;

    // An oid is compared by casting the other side, which fails outside its range.
    private (Int128 Min, Int128 Max) IntegerRange =>
        Shape.Order == KeyOrder.WideInteger ? (-WidestInteger, WidestInteger)
        : Shape.Types.Key == "oid" ? (0, uint.MaxValue)
        : (long.MinValue, long.MaxValue);

    /// <summary>Selects one row of <see cref="Status"/>, the value and the session's process id. The parameter is
    /// NULL, which matches no row, for a key that the column cannot hold.</summary>
    public (string Sql, NpgsqlParameter Key) Get(ReadOnlySpan<byte> key)
    {
        switch (Shape.Order)
        {
            case KeyOrder.Integer:
                long? number = SqlKeys.ParseInteger(key);
                bool fits = number >= IntegerRange.Min && number <= IntegerRange.Max;
                return (_get, Parameter(fits ? number : null, NpgsqlDbType.Bigint));
            case KeyOrder.Uuid:
                return (_get, Parameter(SqlKeys.ParseUuid(key), NpgsqlDbType.Uuid));
            case KeyOrder.WideInteger or KeyOrder.Fraction:
                return (_get, Parameter(SqlKeys.ParseText(key) is { } text && Numeric().IsMatch(text) ? text : null));
            case KeyOrder.Date when !(SqlKeys.DateCeiling(key) is { } date && Ascii.Equals(key, SqlKeys.Spell(date))):
                return (GetWhere($"{_rareDates} AND {_text} = $1"), Parameter(SqlKeys.ParseText(key)));
            default:
                return (_get, Parameter(SqlKeys.ParseText(key)));
        }
    }

    /// <summary>Selects the keys and values of a page, from its start to at least <paramref name="to"/>.</summary>
    public NpgsqlBatchCommand Scan(PageBuilder page, byte[] to)
    {
        NpgsqlBatchCommand command = new();
        string inputs = page.KeysOnly ? _key : _inputs;
        string rows = Shape.Order switch
        {
            KeyOrder.Integer or KeyOrder.WideInteger => Merge(IntegerRuns()),
            KeyOrder.Date => Merge([Dates(), Select($"{_rareDates} AND {_text} >= {Bound(page.From)}", _text)]),
            _ => Range(Shape.Order == KeyOrder.Uuid ? _key : _text),
        };

        // In a single query, PostgreSQL would encode every row that it sorts. The outer query keeps the order, which
        // PageBuilder verifies. A second ORDER BY would hold back all rows until the last is encoded.
        command.CommandText = $"SELECT {Utf8(_key)}, {(page.KeysOnly ? "''::bytea" : _value)} FROM ({rows}) AS t";
        return command;

        string Select(string condition, string order) => _table.Select(inputs, condition, order, page.Rows);

        string Merge(IEnumerable<string> runs) =>
            $"SELECT t.* FROM (({string.Join(") UNION ALL (", runs)})) AS t ORDER BY {_text} LIMIT {page.Rows}";

        string Range(string order) => Select(
            $"{order} >= {Bound(page.From)}"
                + (to.Length > 0 && Ceiling(to) is not null ? $" AND {order} < {Bound(to)}" : ""),
            order);

        string Dates() => Select(
            $"{_key} BETWEEN {Add(SqlKeys.DateCeiling(page.From) is { } day ? SqlKeys.Spell(day) : null)}::date "
                + "AND '9999-12-31'",
            _key);

        // One subquery serves all runs of a sign, because PostgreSQL plans each subquery for every partition.
        IEnumerable<string> IntegerRuns()
        {
            bool isWide = Shape.Order == KeyOrder.WideInteger;
            string array = isWide ? "numeric[]" : "bigint[]";
            ILookup<bool, (Int128 Min, Int128 Max)> bySign =
                SqlKeys.IntegerRuns(page.From, to, IntegerRange.Min, IntegerRange.Max).ToLookup(run => run.Min < 0);
            foreach (bool isNegative in bySign.Contains(true) ? (bool[])[true, false] : [false])
            {
                string lows = Add(ArrayOf(bySign[isNegative].Select(run => run.Min)));
                string highs = Add(ArrayOf(bySign[isNegative].Select(run => run.Max)));
                yield return $"SELECT t.* FROM unnest({lows}::{array}, {highs}::{array}) AS r (low, high), LATERAL ("
                    + Select($"{_key} BETWEEN r.low AND r.high", isNegative ? $"{_key} DESC" : _key) + ") AS t";
            }

            if (isWide && "NaN"u8.SequenceCompareTo(page.From) >= 0 && (to is [] || "NaN"u8.SequenceCompareTo(to) < 0))
            {
                yield return Select($"{_key} = 'NaN'", _key);
            }
        }

        string Bound(byte[] bound) =>
            Add(Ceiling(bound), Shape.Order == KeyOrder.Uuid ? NpgsqlDbType.Uuid : NpgsqlDbType.Text);

        string Add(object? value, NpgsqlDbType type = NpgsqlDbType.Text)
        {
            command.Parameters.Add(Parameter(value, type));
            return $"${command.Parameters.Count}";
        }
    }

    /// <summary>Selects any one row, or the first in the order of the index that gets use.</summary>
    public string FirstRow(bool inKeyOrder) => _table.Select(
        "1", $"{_key} IS NOT NULL", !inKeyOrder ? "1" : Shape.Order == KeyOrder.Text ? $"{_key}::text" : _key, 1);

    /// <summary>Selects whether a row has a NULL or empty key, through the index that scans use.</summary>
    public string HasUnmappedRow() => "SELECT EXISTS (" + _table.Select(
        "1", MergesRuns || Shape.Order == KeyOrder.Uuid ? $"{_key} IS NULL" : $"({_text} IS NULL OR {_text} = '')", "1",
        1) + ")";

    private static NpgsqlParameter Parameter(object? value, NpgsqlDbType type = NpgsqlDbType.Text) =>
        new() { NpgsqlDbType = type, Value = value ?? DBNull.Value };

    private static string ArrayOf(IEnumerable<Int128> numbers) =>
        $"{{{string.Join(',', numbers.Select(number => number.ToString(CultureInfo.InvariantCulture)))}}}";

    [GeneratedRegex(@"^(-?[0-9]{1,131072}(\.[0-9]{1,16383})?|NaN|-?Infinity)\z")]
    private static partial Regex Numeric();

    private string Utf8(string expression) =>
        Shape.HasUtf8Client ? $"{expression}::text" : $"convert_to({expression}::text, 'UTF8')";

    // A subquery yields one row for an absent key too, and fails for a repeated one.
    private string GetWhere(string condition) => $"SELECT {Status}, (SELECT {_value} FROM {_table.Name} AS t WHERE "
        + (_table.Value is null ? "" : $"{_table.Value} IS DISTINCT FROM NULL AND ")
        + $"{condition}), pg_backend_pid()";

    // Numbers are ASCII, and the server's encoding may not hold other characters.
    private object? Ceiling(byte[] bound) => _table.KeyType switch
    {
        SqlKeyType.Uuid => SqlKeys.UuidCeiling(bound),
        SqlKeyType.Integer => SqlKeys.TextCeiling(Array.ConvertAll(bound, each => Math.Min(each, (byte)0x7F))),
        _ => SqlKeys.TextCeiling(bound),
    };
}
