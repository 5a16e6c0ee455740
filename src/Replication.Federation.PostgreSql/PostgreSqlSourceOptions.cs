namespace Replication.Federation.PostgreSql;

/// <summary>Selects a PostgreSQL table or view. Names are case-sensitive.</summary>
public sealed class PostgreSqlSourceOptions : SqlSourceOptions
{
    /// <summary>Gets or sets the Npgsql connection string. Required, unless the source gets a data source.</summary>
    /// <remarks>Sources with the same settings share a pool of up to 20 connections, or <c>Maximum Pool Size</c>.
    /// </remarks>
    public string ConnectionString { get; set; } = "";

    /// <summary>Gets or sets the connection string of the server's primary; null to leave staleness unknown.</summary>
    /// <remarks>With it, a streaming standby serves bounded staleness and reports its lag. The standby's user needs
    /// the role <c>pg_read_all_stats</c>. The source queries the primary's position four times a second.</remarks>
    public string? PrimaryConnectionString { get; set; }

    /// <summary>Gets or sets the table's schema; null to use the search path.</summary>
    public string? Schema { get; set; }

    /// <summary>Gets or sets whether the rows are a copy that may lag, and so offer only a consistent prefix.</summary>
    /// <remarks>Every read detects a physical standby even without this. It cannot detect a logical replica, a
    /// materialized view or a foreign table that lags.</remarks>
    public bool Standby { get; set; }
}
