namespace Replication.Hosting;

/// <summary>Replaces the contents of an <see cref="IKeyValueEngine"/> with another node's state.</summary>
public interface IKeyValueInstallation
{
    /// <summary>Writes the new state as the newest durable checkpoint. It is called once, on any thread.</summary>
    /// <param name="id">The last entry that the new state holds; later than the last applied one and than the newest
    /// checkpoint.</param>
    /// <param name="timestamp">The log time of the last entry that was applied to that state.</param>
    /// <param name="attachment">The host's data to store with it.</param>
    /// <param name="records">The records in key order, with their versions and timestamps. Enumerate them once. A
    /// record's bytes are valid until the next is taken. Let exceptions from the enumeration pass.</param>
    /// <exception cref="ArgumentException">The entry is not later. Nothing was changed.</exception>
    /// <exception cref="StorageFailedException">The disk failed. It isn't known whether the new state is
    /// durable.</exception>
    /// <remarks>It must be atomic: after a crash or an error, the next start finds the old checkpoint or the complete
    /// new one. After an exception from <paramref name="records"/>, it finds the old one. After any error, the host
    /// only disposes the engine.</remarks>
    void Run(
        LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records);

    /// <summary>Applies and publishes the new state. The applier calls it once, after <see cref="Run"/> has
    /// returned.</summary>
    /// <exception cref="InvalidOperationException"><see cref="Run"/> has not returned, or this was already
    /// called.</exception>
    void Completed();
}
