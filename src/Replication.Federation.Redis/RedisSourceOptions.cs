namespace Replication.Federation.Redis;

/// <summary>Selects the strings of a Redis database. Scans need <see cref="Index"/> or <see cref="MaxScanKeys"/>.
/// </summary>
public sealed class RedisSourceOptions
{
    /// <summary>Gets or sets the StackExchange.Redis connection string. Required.</summary>
    public string ConnectionString { get; set; } = "";

    /// <summary>Gets or sets the text that precedes every key in Redis. It is not a pattern.</summary>
    public string KeyPrefix { get; set; } = "";

    /// <summary>Gets or sets the full name of a sorted set that lists the keys, without <see cref="KeyPrefix"/> and
    /// all with the same score. Your writers maintain it.</summary>
    public string? Index { get; set; }

    /// <summary>Gets or sets the most keys that the whole database may hold for a scan without an index. From 0, the
    /// default, which allows no such scan, to 100,000. Each page blocks the server while it sorts the keys.</summary>
    public int MaxScanKeys { get; set; }

    /// <summary>Gets or sets whether to prefer replicas and offer only a consistent prefix.</summary>
    /// <remarks>Every read detects a replica even without this.</remarks>
    public bool Replica { get; set; }
}
