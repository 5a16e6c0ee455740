namespace Replication.Kv.Watching;

/// <summary>A change that is read once for all its watches. Thread-safe.</summary>
internal sealed class SharedChange(KeyValueChange change, SharedChange[] siblings)
{
    public KeyValueChange Change => change;

    /// <summary>Gets the array that <see cref="WatchMatch"/> caches weakly, which this keeps alive.</summary>
    public SharedChange[] Siblings => siblings;

    /// <summary>Gets or sets its message on the etcd port, which does not depend on the caller.</summary>
    public object? EtcdEncoding { get; set; }
}
