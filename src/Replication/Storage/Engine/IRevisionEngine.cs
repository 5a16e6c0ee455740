using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Tree;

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

    /// <summary>Finds a live key in the applied state. The result is valid until the next publication.</summary>
    KeyVersion? Find(KeySpace space, ReadOnlySpan<byte> key);

    /// <summary>Tells whether <see cref="BorrowValue"/> would read the disk; false for null.</summary>
    bool NeedsDisk(KeyVersion? version);

    /// <summary>Reads a value, from disk if needed. The memory is valid until the next publication.</summary>
    ReadOnlyMemory<byte> BorrowValue(KeyVersion version);

    /// <summary>Adds a mutation to the entry that <see cref="IKeyValueEngine.Apply"/> began.</summary>
    void Write(KeySpace space, in KeyValueMutation mutation, in KeyRevisions revisions);

    /// <summary>Loads the index entries of keys into the processor's cache.</summary>
    void Prefetch(ReadOnlySpan<KeyValueMutation> mutations);

    /// <summary>Opens the applied state for reading. Dispose it before the next write.</summary>
    EngineSnapshot CaptureApplied();

    /// <summary>Exchanges the user keys and the staged keys.</summary>
    void SwapStaging();
}

/// <summary>State of the engine's owner. It does not change once the engine has it.</summary>
internal interface IEngineMetadata
{
    /// <summary>Gets the format to write: 2, or at least 3 if the staging key space may be in use.</summary>
    int Format { get; }

    byte[] Encode();
}

internal enum KeySpace : byte
{
    User,
    System,

    /// <summary>A snapshot that is being copied. On disk, this and <see cref="User"/> trade places at each swap.
    /// </summary>
    Staging,
}
