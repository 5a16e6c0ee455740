using System.Globalization;
using System.Text.RegularExpressions;
using Npgsql;
using Replication.Federation.Databases;

namespace Replication.Federation.PostgreSql;

/// <summary>How an index can supply a column's keys in byte order.</summary>
internal enum KeyOrder
{
    /// <summary>Only an index on the key's text can.</summary>
    Text,

    /// <summary>As for text, but a get can use the numeric index.</summary>
    Fraction,

    Integer,

    /// <summary>A <c>numeric</c> of up to 38 digits, without a fraction.</summary>
    WideInteger,

    Uuid,

    Date,
}

/// <summary>What the catalog says about a mapped table or view. Immutable.</summary>
internal sealed partial record TableShape
{
    private const uint Bytea = 17, Text = 25, Varchar = 1043;

    // A view reads its tables with its owner's rights, unless it has security_invoker. Row-level security hides
    // nothing from a role that has the policy USING (true) and no restrictive one. It does not apply to the
    // partitions and children that are read through their parent, but each of them may be a copy. A subscription
    // can also fill a partition through its parent.
    private const string Catalog = """
        WITH RECURSIVE me AS (SELECT oid FROM pg_roles WHERE rolname = current_user),
        used (rel, reader) AS (
            SELECT $1::regclass::oid, oid FROM me
            UNION
            SELECT d.refobjid, CASE
                WHEN (SELECT option_value::bool FROM pg_options_to_table(v.reloptions)
                    WHERE option_name = 'security_invoker') THEN (SELECT oid FROM me)
                ELSE v.relowner END
            FROM used JOIN pg_class v ON v.oid = used.rel AND v.relkind = 'v'
            JOIN pg_rewrite w ON w.ev_class = v.oid AND w.ev_type = '1'
            JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid
                AND d.refclassid = 'pg_class'::regclass AND d.refobjid <> v.oid),
        stored (rel) AS (
            SELECT rel FROM used
            UNION
            SELECT inhrelid FROM stored JOIN pg_inherits ON inhparent = stored.rel)
        SELECT m.oid::int8, m.relkind::text, m.relhassubclass, row_security_active(m.oid),
            (SELECT min(c.oid::regclass::text)
                FROM used JOIN pg_class c ON c.oid = used.rel JOIN pg_roles r ON r.oid = used.reader
                WHERE c.relrowsecurity AND NOT (r.rolsuper OR r.rolbypassrls)
                AND (c.relforcerowsecurity OR NOT pg_has_role(r.oid, c.relowner, 'USAGE'))
                AND (SELECT bool_or(polpermissive AND allows) AND bool_and(polpermissive OR allows)
                    FROM pg_policy, LATERAL (SELECT coalesce(pg_get_expr(polqual, polrelid) = 'true', false)) a (allows)
                    WHERE polrelid = c.oid AND polcmd IN ('r', '*') AND EXISTS (SELECT FROM unnest(polroles) g (id)
                        WHERE CASE WHEN id = 0 THEN true ELSE pg_has_role(r.oid, id, 'USAGE') END)) IS NOT TRUE),
            EXISTS (SELECT FROM stored JOIN pg_class c ON c.oid = stored.rel WHERE c.relkind IN ('m', 'f'))
                OR EXISTS (SELECT FROM pg_subscription_rel WHERE srrelid IN (
                    SELECT rel FROM stored UNION ALL SELECT pg_partition_ancestors(rel)::oid FROM used)),
            m.relrowsecurity
        FROM pg_class m WHERE m.oid = $1::regclass
        """;

    public required ColumnTypes Types { get; init; }

    public KeyOrder Order { get; private init; }

    /// <summary>Gets whether the value column arrives as the right bytes without a conversion.</summary>
    public bool HasPlainValue { get; private init; }

    public bool HasUtf8Client { get; private init; }

    public long Oid { get; private init; }

    /// <summary>Gets <c>pg_class.relkind</c>.</summary>
    public char Kind { get; private init; }

    public bool HasChildren { get; private init; }

    public bool HasRowSecurity { get; private init; }

    /// <summary>Gets whether the table has row-level security, even if this user bypasses it.</summary>
    public bool EnablesRowSecurity { get; private init; }

    /// <summary>Gets a table whose row-level security may hide rows from this user; null if there is none.</summary>
    public string? HidingTable { get; private init; }

    /// <summary>Gets whether any rows come from a materialized view, a subscription or a foreign table.</summary>
    public bool IsDerived { get; private init; }

    public static async Task<TableShape> LoadAsync(NpgsqlConnection connection, SqlTable table, CancellationToken token)
    {
        using NpgsqlBatch batch = new(connection)
        {
            BatchCommands =
            {
                ColumnTypes.Query(table),
                new("SELECT set_config('jit', 'off', true)"),
                new(Catalog) { Parameters = { new NpgsqlParameter<string> { TypedValue = table.Name } } },
            },
        };
        NpgsqlDataReader rows = await batch.ExecuteReaderAsync(token).ConfigureAwait(false);
        await using var closeRows = rows.ConfigureAwait(false);
        ColumnTypes types = ColumnTypes.Of(rows);
        await rows.NextResultAsync(token).ConfigureAwait(false);
        await rows.NextResultAsync(token).ConfigureAwait(false);
        await rows.ReadAsync(token).ConfigureAwait(false);
        IReadOnlyDictionary<string, string> session = connection.PostgresParameters;
        bool isUtf8 = session.GetValueOrDefault("client_encoding") == "UTF8";
        return new()
        {
            Types = types,
            Order = OrderOf(table.KeyType, types.Key, session.GetValueOrDefault("DateStyle")),
            HasUtf8Client = isUtf8,
            HasPlainValue = types.ValueOid == Bytea || (isUtf8 && types.ValueOid is Text or Varchar),
            Oid = rows.GetInt64(0),
            Kind = rows.GetString(1)[0],
            HasChildren = rows.GetBoolean(2),
            HasRowSecurity = rows.GetBoolean(3),
            HidingTable = rows.GetValue(4) as string,
            IsDerived = rows.GetBoolean(5),
            EnablesRowSecurity = rows.GetBoolean(6),
        };
    }

    private static KeyOrder OrderOf(SqlKeyType declared, string type, string? dateStyle) => (declared, type) switch
    {
        (SqlKeyType.Uuid, _) => KeyOrder.Uuid,
        (SqlKeyType.Text, "date") when dateStyle is ['I', 'S', 'O', ..] => KeyOrder.Date,
        (SqlKeyType.Text, _) or (_, "real" or "double precision") => KeyOrder.Text,
        _ when !type.StartsWith("numeric", StringComparison.Ordinal) => KeyOrder.Integer,
        _ => WholeNumeric().Match(type) is { Success: true } match
            && int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) <= 38
                ? KeyOrder.WideInteger
                : KeyOrder.Fraction,
    };

    [GeneratedRegex(@"^numeric\((\d+)(, ?0)?\)$")]
    private static partial Regex WholeNumeric();
}

/// <summary>The types of the mapped columns, with domains resolved. A migration can change them.</summary>
/// <param name="Key">The key's type, with its precision or length.</param>
/// <param name="KeyOid">Its OID.</param>
/// <param name="ValueOid">The OID of the value's type; 0 if the row is the value.</param>
internal readonly record struct ColumnTypes(string Key, uint KeyOid, uint ValueOid)
{
    public static NpgsqlBatchCommand Query(SqlTable table) =>
        new($"SELECT {table.Key}{(table.Value is null ? "" : $", {table.Value}")} FROM {table.Name} AS t WHERE false");

    public static ColumnTypes Of(NpgsqlDataReader rows) =>
        new(rows.GetDataTypeName(0), rows.GetDataTypeOID(0), rows.FieldCount > 1 ? rows.GetDataTypeOID(1) : 0);
}
