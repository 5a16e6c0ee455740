using Replication.Kv.History;
using Replication.Kv.Leases;

namespace Replication;

/// <summary>The settings of a key-value store. Use the same values on all nodes; the leader's limits apply.</summary>
public sealed class KeyValueStoreOptions
{
    private const long DefaultHistoryBytes = 256L << 20;

    /// <summary>Gets or sets the level of reads that name none, in the syntax of
    /// <see cref="ReadConsistency.Parse"/>.</summary>
    /// <value>The default value is linearizable.</value>
    public string DefaultConsistency { get; set; } = "linearizable";

    /// <summary>Gets or sets how long history is kept, in log time. It does not apply in etcd mode.</summary>
    /// <value>The default value is 1 hour. From 1 s to 3,650 days.</value>
    public TimeSpan MaxHistoryAge { get; set; } = TimeSpan.FromHours(1);

    /// <summary>Gets or sets how much history is kept. A change counts with its key, new value and old value.</summary>
    /// <value>In bytes. The default value is 256 MiB, which etcd mode raises to 2 GiB. At least 64 KiB.</value>
    public long MaxHistoryBytes { get; set; } = DefaultHistoryBytes;

    /// <summary>Gets or sets how far holds, such as those of paged scans, may grow the history.</summary>
    /// <value>In bytes. The default value is 4 GiB. At least 0.</value>
    public long MaxHeldHistoryBytes { get; set; } = 4L << 30;

    /// <summary>Gets or sets the most leases. Each key with a time to live has one.</summary>
    /// <remarks>Leases live on disk. The limit bounds the memory and time of a failover, a quorum recovery or the
    /// seeding of a standby, which rewrite every lease in one log entry.</remarks>
    /// <value>The default value is 1,000,000. At least 0.</value>
    public int MaxLeases { get; set; } = 1_000_000;

    /// <summary>Gets or sets the most watches on each node.</summary>
    /// <remarks>The node's memory limit also bounds the watches of all its stores together.</remarks>
    /// <value>The default value is 1,000,000. At least 0.</value>
    public int MaxWatchers { get; set; } = 1_000_000;

    /// <summary>Gets the history limit in etcd mode. Kubernetes needs ten minutes of history.</summary>
    internal long MaxEtcdHistoryBytes => MaxHistoryBytes == DefaultHistoryBytes ? 2L << 30 : MaxHistoryBytes;

    /// <summary>Gets or sets the size of history chunks. Simulations use small ones.</summary>
    internal int ChunkBytes { get; set; } = StoreHead.MaxChunkBytes;

    /// <summary>Gets or sets <see cref="LeaseTimers.Capacity"/>. Tests use a small one.</summary>
    internal int LeasesInMemory { get; set; } = LeaseTimers.DefaultCapacity;

    internal KeyValueStoreOptions Copy() => (KeyValueStoreOptions)MemberwiseClone();

    /// <summary>Lists the invalid settings.</summary>
    internal IEnumerable<string> Problems(string path)
    {
        List<string> problems = [];
        Require(MaxHistoryAge is { TotalSeconds: >= 1, TotalDays: <= 3650 }, nameof(MaxHistoryAge), MaxHistoryAge,
            "from 1 s to 3650 days");
        Require(MaxHistoryBytes >= 64 << 10, nameof(MaxHistoryBytes), MaxHistoryBytes, "at least 65536");
        Require(MaxHeldHistoryBytes >= 0, nameof(MaxHeldHistoryBytes), MaxHeldHistoryBytes, "at least 0");
        Require(MaxLeases >= 0, nameof(MaxLeases), MaxLeases, "at least 0");
        Require(MaxWatchers >= 0, nameof(MaxWatchers), MaxWatchers, "at least 0");
        try
        {
            _ = ReadConsistency.Parse(DefaultConsistency ?? "");
        }
        catch (FormatException error)
        {
            problems.Add($"{path}.{nameof(DefaultConsistency)}: {error.Message}");
        }

        return problems;

        void Require(bool isValid, string name, object value, string range) =>
            problems.AddRange(isValid ? [] : [$"{path}.{name} is {value}; it must be {range}."]);
    }
}
