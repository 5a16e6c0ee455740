namespace Replication.Federation.Sqlite;

/// <summary>Selects a SQLite table or view.</summary>
public sealed class SqliteSourceOptions : SqlSourceOptions
{
    /// <summary>Gets or sets the database file. Required. It is opened read-only and never created.</summary>
    public string Path { get; set; } = "";
}
