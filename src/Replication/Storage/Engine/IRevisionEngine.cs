using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine;

/// <summary>What a store needs from its engine to have revisions: four numbers for each key, a second key space for
/// the store's own rows, and metadata that is published and checkpointed together with the keys.</summary>
/// <remarks>Its snapshots are <see cref="EngineSnapshot"/>s. Only the engine's owner calls these members, except for
/// <see cref="PublishedMetadata"/> and <see cref="PublishedTimestamp"/>.</remarks>
internal interface IRevisionEngine : IKeyValueEngine
{
    /// <summary>Gets or sets the metadata of the applied state. Once it is set, the engine writes format 2.</summary>
    IEngineMetadata? Metadata { get; set; }

    IEngineMetadata? PublishedMetadata { get; }

    /// <summary>Gets the log time of the last published entry; 0 if the engine never applied one.</summary>
    HybridTimestamp PublishedTimestamp { get; }

    HybridTimestamp AppliedTimestamp { get; }

    /// <summary>Gets the encoded metadata of the newest checkpoint; empty in format 1.</summary>
    ReadOnlyMemory<byte> CheckpointMetadata { get; }

    int MaxRecordBytes { get; }

    /// <summary>Gets an upper bound of the sizes of all values. Readable from any thread.</summary>
    int LargestValueBytes { get; }

    /// <summary>Gets the size of the user keys and their values.</summary>
    long DataBytes { get; }

    /// <summary>Gets the total size of the user values that <see cref="TryFind"/> has found in memory.</summary>
    long ProbedBytes { get; }

    ApplyLimiter Limiter { get; }

    /// <summary>Finds a live key in the applied state, on disk if needed. The result is valid for this entry.</summary>
    Row? Find(KeySpace space, ReadOnlySpan<byte> key);

    /// <summary>Finds a live key without waiting for the disk. Unless it would block, finding or writing that key
    /// does not block either until the next publication.</summary>
    Lookup TryFind(KeySpace space, ReadOnlySpan<byte> key, out Row row);

    /// <summary>Tells whether <see cref="BorrowValue"/> would read the disk.</summary>
    bool NeedsDisk(in Row row);

    /// <summary>Reads a value, from disk if needed. Copy it to keep it.</summary>
    ReadOnlyMemory<byte> BorrowValue(in Row row);

    /// <summary>Adds a mutation to the entry that <see cref="IKeyValueEngine.Apply"/> began. To count rows it looks
    /// the key up, except in <see cref="KeySpace.Local"/>. Of a stream it can only delete the first record.</summary>
    void Write(KeySpace space, in KeyValueMutation mutation, in KeyRevisions revisions);

    /// <summary>Writes a user key of a store without looking it up again. The row must be its current one, or null if
    /// the key is absent.</summary>
    void Replace(in Row? row, in KeyValueMutation mutation, in KeyRevisions revisions);

    /// <summary>Deletes a user key of a store without looking it up again. The row must be its current one.</summary>
    void Delete(in Row row);

    /// <summary>Writes a system row that has no value, without looking it up. Null fields delete it.</summary>
    void ReplaceMark(ReadOnlyMemory<byte> key, bool exists, in KeyRevisions? fields);

    /// <summary>Appends a record to the stream of a key space. It never reads a row.</summary>
    /// <seealso cref="Manifests.StreamBounds"/>
    void Append(KeySpace space, long position, ReadOnlySpan<byte> value, in KeyRevisions numbers);

    Manifests.StreamBounds BoundsOf(KeySpace space);

    /// <summary>Drops the records of a stream outside a range of positions, in constant time.</summary>
    void Trim(KeySpace space, long from, long before = long.MaxValue);

    /// <summary>Captures the applied state. Later writes do not change it.</summary>
    EngineSnapshot CaptureApplied();

    /// <summary>Exchanges the user keys and the staged keys.</summary>
    void SwapStaging();
}

/// <summary>State of the engine's owner. It does not change once the engine has it.</summary>
internal interface IEngineMetadata
{
    /// <summary>Gets the format to write: 2, or at least 3 if the staging key space may be in use.</summary>
    int Format { get; }

    /// <summary>Gets the last entry that asked for a purge; 0 if none did.</summary>
    long PurgeIndex { get; }

    /// <summary>Gets how many bytes at the start of the system stream's first record are no longer needed.</summary>
    int DiscardedBytes { get; }

    byte[] Encode();
}

internal enum KeySpace : byte
{
    User,
    System,

    /// <summary>A snapshot that is being copied. On disk, this and <see cref="User"/> trade places at each swap.
    /// </summary>
    Staging,

    /// <summary>Indexes that a replica derives from the other key spaces. The logical state omits them, so they are
    /// empty after it was installed.</summary>
    Local,

    /// <summary>The index of the history. It is derived too, and only background work writes it.</summary>
    Changes,
}
