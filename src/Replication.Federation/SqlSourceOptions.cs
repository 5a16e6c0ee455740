namespace Replication.Federation;

/// <summary>Maps an existing table or view to keys and values. Give names without SQL quotes.</summary>
public abstract class SqlSourceOptions
{
    /// <summary>Gets or sets the table or view. Required.</summary>
    public string Table { get; set; } = "";

    /// <summary>Gets or sets the unique column that holds the keys. Required. Rows whose key is NULL or empty are not
    /// mapped.</summary>
    public string KeyColumn { get; set; } = "";

    /// <summary>Gets or sets the type of the key column. The default is text.</summary>
    public SqlKeyType KeyType { get; set; }

    /// <summary>Gets or sets the column that holds the values; null for the whole row as a JSON object. A key whose
    /// value is NULL is absent.</summary>
    public string? ValueColumn { get; set; }
}

/// <summary>The type of a key column, which decides how its keys are spelled.</summary>
public enum SqlKeyType
{
    /// <summary>The text in UTF-8.</summary>
    Text,

    /// <summary>A signed integer, in decimal without padding. <c>10</c> sorts before <c>9</c>. It has up to 64 bits,
    /// except in a <c>numeric</c> column of PostgreSQL, whose keys are spelled as the server prints them.</summary>
#pragma warning disable CA1720 // The name of the SQL type.
    Integer,
#pragma warning restore CA1720

    /// <summary>A UUID in lowercase, with hyphens.</summary>
    Uuid,
}
