using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Hosting;

/// <summary>An ordered key-value storage engine for one group, with snapshot reads and checkpoints at exact log
/// positions.</summary>
/// <remarks><para>The group's applier makes all calls, one at a time. Only snapshots and background work are used
/// concurrently, from any thread. Only background work may write to disk. Keys are ordered by unsigned bytes.</para>
/// <para>Only a checkpoint makes applied entries durable: after a restart, the host applies those after
/// <see cref="CheckpointId"/> again. The engine must have no clock, thread or random source, so that equal calls
/// produce equal files.</para>
/// <para>After a <see cref="StorageFailedException"/>, the host only disposes the engine. It never does so during
/// background work. Reads of open snapshots may then throw <see cref="ObjectDisposedException"/>.</para></remarks>
public interface IKeyValueEngine : IDisposable
{
    /// <summary>Gets the last entry in the newest durable checkpoint; <see cref="LogId.Zero"/> if there is
    /// none.</summary>
    /// <remarks>It must never decrease, even after a power loss, because the log up to it may be deleted.</remarks>
    LogId CheckpointId { get; }

    /// <summary>Gets what was stored beside the newest durable checkpoint; empty if there is none.</summary>
    ReadOnlyMemory<byte> CheckpointAttachment { get; }

    /// <summary>Gets the bytes of values that stay in memory until the next checkpoint. The host uses it to schedule
    /// checkpoints and to throttle writes.</summary>
    /// <remarks>Return 0 if a checkpoint has everything, or if the engine keeps all values in memory anyway.</remarks>
    long UnwrittenBytes { get; }

    /// <summary>Gets an estimate, in bytes, of the memory that the applied keys hold until they are deleted. Caches
    /// do not count.</summary>
    /// <remarks>The memory quota compares against this value. An engine that reports 0 has no quota.</remarks>
    long IndexBytes => 0;

    /// <summary>Gets whether a further checkpoint would free a worthwhile amount of disk space, even if nothing was
    /// applied since the last one.</summary>
    /// <remarks>Without new writes it becomes false after a finite number of checkpoints.</remarks>
    bool HasReclaimableSpace => false;

    /// <summary>Gets whether <see cref="AppliedNeedsDisk"/> may be true for any key.</summary>
    internal bool HasValuesOnDiskOnly => false;

    /// <summary>Applies the mutations of one entry atomically, in memory.</summary>
    /// <param name="context">The entry; its index is the version of every key it writes. Indexes and timestamps rise,
    /// with gaps.</param>
    /// <param name="mutations">The mutations in order, so the last for a key wins. There may be none. Copy the bytes
    /// that you keep, unless <see cref="KeyValueMutation.IsLasting"/> is set.</param>
    /// <exception cref="ArgumentException">The entry's index or timestamp does not increase, a key is empty, or a key
    /// or value is too large. Nothing was applied. Keys of 64 KiB and values of 2 MiB must be accepted.</exception>
    void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations);

    /// <summary>Reads a key as of the last applied entry, published or not.</summary>
    /// <param name="key">The key.</param>
    /// <param name="record">What it holds, if it is there.</param>
    /// <returns>Whether the key is there.</returns>
    /// <exception cref="StorageCorruptedException">The value can't be read back from disk.</exception>
    bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record);

    /// <summary>Gets the version of a key as <see cref="TryGetApplied"/> does, if possible without reading its value
    /// from disk.</summary>
    internal bool TryGetAppliedVersion(ReadOnlySpan<byte> key, out LogIndex version)
    {
        bool found = TryGetApplied(key, out KeyValueRecord record);
        version = found ? record.Version : LogIndex.Zero;
        return found;
    }

    /// <summary>Tells whether <see cref="TryGetApplied"/> would have to read the disk, if that is known.</summary>
    internal bool AppliedNeedsDisk(ReadOnlySpan<byte> key) => false;

    /// <summary>Makes what was applied visible to <see cref="CaptureSnapshot"/>; called after a run of
    /// applies.</summary>
    void Publish();

    /// <summary>Captures the last published state. It must be cheap, lock-free and thread-safe.</summary>
    /// <returns>The snapshot. The caller disposes it soon, because it keeps overwritten values in memory.</returns>
    IKeyValueSnapshot CaptureSnapshot();

    /// <summary>Captures the state with exactly the entries at or before a log time. It must be lock-free and
    /// thread-safe.</summary>
    /// <param name="timestamp">The moment.</param>
    /// <returns>The snapshot, which the caller disposes. Null if the time is after the published state, more than
    /// <see cref="KeyValueEngineOptions.VersionWindow"/> before it, or before the checkpoint that was opened or
    /// installed.</returns>
    IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp);

    /// <summary>Publishes the applied state, and captures it for a slow reader. The snapshot retains only the versions
    /// that it shows. Only the applier calls this.</summary>
    /// <returns>The snapshot, which the caller disposes.</returns>
    /// <remarks>Override it only if ordinary snapshots retain more than that.</remarks>
    IKeyValueSnapshot CaptureLastingSnapshot()
    {
        Publish();
        return CaptureSnapshot();
    }

    /// <summary>Captures a checkpoint of the applied state. It must return quickly.</summary>
    /// <param name="id">The last applied entry, or a later one that changed nothing here.</param>
    /// <param name="attachment">The host's data to store with it, up to about 70 MiB. The memory does not
    /// change.</param>
    /// <returns>The disk work, which runs on another thread while entries are applied. <see cref="CheckpointId"/>
    /// advances when it is completed.</returns>
    /// <exception cref="InvalidOperationException">The previous checkpoint is not completed.</exception>
    /// <exception cref="ArgumentException">A later entry was applied.</exception>
    IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment);

    /// <summary>Starts replacing the engine's contents with another node's state.</summary>
    /// <returns>The installation. Until it is completed, the host applies no entries and captures no checkpoints.
    /// Readers continue to see the old state, and open snapshots remain valid.</returns>
    /// <exception cref="InvalidOperationException">A checkpoint or another installation is not completed.</exception>
    IKeyValueInstallation CaptureInstall();
}

/// <summary>An immutable state of an <see cref="IKeyValueEngine"/>. Thread-safe.</summary>
/// <remarks>After disposal, reads throw <see cref="ObjectDisposedException"/>. Disposing it again has no
/// effect.</remarks>
public interface IKeyValueSnapshot : IDisposable
{
    /// <summary>Gets the last entry that this state includes; <see cref="LogId.Zero"/> for the initial state.</summary>
    LogId Id { get; }

    /// <summary>Gets the timestamp of that entry.</summary>
    HybridTimestamp Timestamp { get; }

    /// <summary>Reads a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="record">What it holds, if it is there.</param>
    /// <returns>Whether the key is there.</returns>
    /// <exception cref="StorageCorruptedException">The value can't be read back from disk.</exception>
    bool TryGet(ReadOnlySpan<byte> key, out KeyValueRecord record);

    /// <summary>Tells whether <see cref="TryGet"/> may have to read the disk; true if that is unknown.</summary>
    internal bool NeedsDisk(ReadOnlySpan<byte> key) => true;

    /// <summary>Enumerates a range lazily, in key order.</summary>
    /// <param name="from">The first key, included; empty for no lower bound.</param>
    /// <param name="before">The end, excluded; empty for no end.</param>
    /// <exception cref="StorageCorruptedException">A value can't be read back from disk.</exception>
    IEnumerable<KeyValueRecord> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before);
}

/// <summary>A change of one key.</summary>
/// <param name="Key">The key; at least 1 byte.</param>
/// <param name="Value">The new value, which may be empty; ignored for a delete.</param>
/// <param name="IsDelete">Whether to delete the key. Deleting an absent key has no effect.</param>
public readonly record struct KeyValueMutation(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, bool IsDelete)
{
    /// <summary>Gets whether the memory of the key and value never changes, so that the engine may keep it without a
    /// copy.</summary>
    public bool IsLasting { get; init; }

    /// <summary>Gets whether the value is appended to the stored one, which keeps its lease. Never set for an engine.
    /// </summary>
    internal bool IsAppend { get; init; }
}

/// <summary>A key with its value.</summary>
/// <param name="Key">The key; its bytes never change, also after the snapshot that gave it is disposed.</param>
/// <param name="Value">The value; its bytes never change either.</param>
/// <param name="Version">Index of the entry that wrote it.</param>
/// <param name="Timestamp">Log time of that entry.</param>
public readonly record struct KeyValueRecord(
    ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, LogIndex Version, HybridTimestamp Timestamp)
{
    internal KeySpace Space { get; init; }

    internal KeyRevisions Revisions { get; init; }
}
