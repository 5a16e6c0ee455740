using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>The replacement of everything that a key-value engine holds by a state from another node.</summary>
public interface IKeyValueInstallation
{
    /// <summary>Writes the new state, once, on any thread; it is the newest durable checkpoint when this
    /// returns.</summary>
    /// <param name="id">The last entry that the new state holds; later than the last applied one and than the newest
    /// checkpoint.</param>
    /// <param name="timestamp">Log time of the last entry that changed or moved the state.</param>
    /// <param name="attachment">Stored beside it, as for a checkpoint.</param>
    /// <param name="records">The keys, each once, in their order, with the versions and timestamps that they keep. To
    /// be enumerated once; the bytes of a record are valid until the next one is taken. An exception that ends it
    /// passes through.</param>
    /// <exception cref="ArgumentException">The entry is not later. Nothing was changed.</exception>
    /// <exception cref="StorageFailedException">The disk failed. It isn't known whether the new state is
    /// durable.</exception>
    /// <remarks>If it ends earlier, by whatever it may be, the next opening finds the old checkpoint or the new one
    /// whole; the old one after an exception of <paramref name="records"/>. The engine is only disposed then.</remarks>
    void Run(
        LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records);

    /// <summary>Puts the new state in place, applied and published; called by the owner, once, after
    /// <see cref="Run"/> has returned.</summary>
    /// <exception cref="InvalidOperationException">It has not returned, or this was called before.</exception>
    void Completed();
}
