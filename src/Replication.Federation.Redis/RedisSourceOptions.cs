namespace Replication.Federation.Redis;

/// <summary>Selects the keys of a Redis database. Scans need <see cref="Index"/> or <see cref="MaxScanKeys"/>.
/// </summary>
public sealed class RedisSourceOptions
{
    /// <summary>Gets or sets the StackExchange.Redis connection string. Required, unless the source is given a
    /// multiplexer.</summary>
    public string ConnectionString { get; set; } = "";

    /// <summary>Gets or sets the text that precedes every key in Redis. It is not a pattern.</summary>
    public string KeyPrefix { get; set; } = "";

    /// <summary>Gets or sets the full name of a sorted set that lists the keys, without <see cref="KeyPrefix"/> and
    /// all with the same score. Your writers maintain it.</summary>
    public string? Index { get; set; }

    /// <summary>Gets or sets the most keys that the whole database may hold for a scan without an index. From 0, the
    /// default, which allows no such scan, to 100,000. Each page lists the keys with <c>SCAN</c>, so it is not one
    /// state of the database.</summary>
    public int MaxScanKeys { get; set; }

    /// <summary>Gets or sets whether to prefer replicas and never offer linearizable reads.</summary>
    /// <remarks>Every read detects a replica even without this.</remarks>
    public bool Replica { get; set; }

    /// <summary>Gets or sets the connection string of the primary. With it, the source measures a replica's
    /// staleness and serves <see cref="ReadLevel.BoundedStaleness"/>. By default, it does neither.</summary>
    public string? PrimaryConnectionString { get; set; }

    /// <summary>Gets or sets whether a hash of up to 10,000 fields is read as a JSON object of strings.</summary>
    public bool HashesAsJson { get; set; }

    /// <summary>Gets or sets whether keys of other types are left out, which the coverage reports as
    /// <see cref="CoverageStatus.Filtered"/>. By default, a read that meets one fails.</summary>
    public bool SkipOtherTypes { get; set; }
}
