using System.Buffers;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>A state machine with its own files, which restarts from its last checkpoint.</summary>
/// <remarks>All calls are sequential, except <see cref="IBackgroundWork.Run"/>. Only a checkpoint makes applied
/// commands durable: after a restart, the host applies the entries after <see cref="CheckpointId"/> again. Open it at
/// its newest durable checkpoint. If that is damaged, throw <see cref="StorageCorruptedException"/> instead of using an
/// older one. After a <see cref="StorageFailedException"/>, the host only disposes it. It is never disposed during
/// background work.</remarks>
public interface ICheckpointedStateMachine : IDisposable
{
    /// <summary>Gets the last entry in the newest durable checkpoint; <see cref="LogId.Zero"/> if there is
    /// none.</summary>
    /// <remarks>It must never decrease, even after a power loss, because the log up to it may be deleted.</remarks>
    LogId CheckpointId { get; }

    /// <summary>Gets what was stored beside the newest durable checkpoint (client sessions, log time); empty if there
    /// is none.</summary>
    ReadOnlyMemory<byte> CheckpointAttachment { get; }

    /// <summary>Gets the grant in the applied state, if one is out. Thread-safe.</summary>
    internal DropGrant? Grant => null;

    /// <summary>Executes a committed command, in memory only.</summary>
    /// <param name="context">Position and log time of the entry; indexes rise, with gaps.</param>
    /// <param name="command">The command; valid during the call.</param>
    /// <param name="result">Receives the result; may stay empty.</param>
    void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result);

    /// <summary>Captures a checkpoint of the applied state. It must return quickly.</summary>
    /// <param name="id">The last applied entry, or a later one that was not a command.</param>
    /// <param name="attachment">The host's data to store with it, up to about 70 MiB. The memory does not
    /// change.</param>
    /// <returns>The disk work, which runs on another thread while commands are applied. <see cref="CheckpointId"/>
    /// advances when it is completed.</returns>
    /// <exception cref="InvalidOperationException">The previous checkpoint is not completed.</exception>
    IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment);

    /// <summary>Captures the applied state as a snapshot file for another node. It must return quickly, and is not
    /// called during other background work.</summary>
    /// <param name="id">As for a checkpoint.</param>
    /// <param name="attachment">As for a checkpoint.</param>
    /// <param name="path">The file to create or replace, relative to the root of the machine's file system. Its
    /// directory exists.</param>
    /// <param name="reserveBytes">The disk space to leave free, as in
    /// <see cref="Hosting.SnapshotFile.TryWrite"/>.</param>
    /// <returns>The disk work, which writes a <see cref="Hosting.SnapshotFile"/> while commands are applied. Afterwards
    /// the content is durable, and the caller syncs the directory. If space was short, there is no file.</returns>
    IBackgroundWork CaptureExport(LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes);

    /// <summary>Starts replacing the whole state with another node's snapshot file. It is not called during other
    /// background work.</summary>
    /// <param name="path">The file, relative to the root of the machine's file system. Do not change it.</param>
    /// <param name="check">Call it in <see cref="IBackgroundWork.Run"/> with the file's entry and attachment, before
    /// any change. It throws to refuse the file.</param>
    /// <returns>The disk work. Running it makes the file's state the newest durable checkpoint, atomically. Completing
    /// it makes that state the applied one.</returns>
    /// <remarks>No commands or queries run until it is completed. Run throws <see cref="ArgumentException"/> unless the
    /// file is newer than the applied state, <see cref="StorageCorruptedException"/> if it is damaged, and
    /// <see cref="NewerFormatException"/> if it needs a newer release. After any error, the host only disposes the
    /// machine.</remarks>
    IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null);

    // What only the library's own machines know of: stores of a user's machine keep the state in memory, execute every
    // command, and are read by their owner.

    /// <summary>Gets the bytes of applied state that only memory holds until a checkpoint is durable; 0 if the machine
    /// keeps its state in memory anyway.</summary>
    internal long UnwrittenBytes => 0;

    /// <summary>Gets the work of applying again what no checkpoint holds, as the bytes that could be written to memory
    /// in that time; 0 if the size of the log says as much.</summary>
    internal long ReplayBytes => 0;

    /// <summary>Gets the bytes that the newest checkpoint took beside what had changed: the next one takes about as
    /// many, however little changes until then.</summary>
    internal long CheckpointBytes => Attachment?.Length ?? CheckpointAttachment.Length;

    /// <summary>Gets the stored attachment, if it can be read and written in parts.</summary>
    internal IAttachmentStore? Attachment => null;

    /// <summary>Captures an export whose attachment is made only when the work runs, if the machine can.</summary>
    internal IBackgroundWork CaptureLazyExport(
        LogId id, Func<ReadOnlyMemory<byte>> attachment, string path, long reserveBytes) =>
        CaptureExport(id, attachment(), path, reserveBytes);

    /// <summary>Gets the memory of its client sessions that no checkpoint frees.</summary>
    internal long SessionBytes => 0;

    /// <summary>Gets the history in which the applied state takes stamped writes; 0 if it takes none.</summary>
    internal long AppliedHistory => 0;

    /// <summary>Gets the basis for new stamps in the published state; none if it takes none. Thread-safe.</summary>
    internal WriteBasis WriteBasis => default;

    /// <inheritdoc cref="RecentWrites.LastResentIndex"/>
    internal long LastResentIndex => 0;

    /// <inheritdoc cref="RecentWrites.ExcessBytes"/>
    internal long RecentWriteBytes => 0;

    /// <summary>Gets whether the memory quota applies to this machine.</summary>
    internal bool HasIndex => false;

    /// <summary>Gets whether its keys need no memory here, so that only the quotas of other members apply.</summary>
    internal bool HasKeysOnDisk => false;

    /// <summary>Gets the memory that counts against the quota.</summary>
    internal long IndexBytes => 0;

    /// <summary>Gets whether a checkpoint would free disk space.</summary>
    internal bool HasReclaimableSpace => false;

    /// <summary>Gets the compaction of its files; null if it needs none.</summary>
    internal IMachineCompaction? Compaction => null;

    /// <summary>Gets the entries that a leader should propose to free deleted data.</summary>
    internal PendingCleanup Cleanup => default;

    /// <summary>Gets whether the current run of applies has used so much memory that it should end.</summary>
    internal bool ShouldPublish => false;

    /// <summary>Tells whether a command may store data, as opposed to only reading and deleting. Thread-safe.</summary>
    internal bool AddsData(ReadOnlyMemory<byte> command) => true;

    /// <summary>Tells whether a command may raise <see cref="IndexBytes"/>. Thread-safe.</summary>
    internal bool AddsKeys(ReadOnlyMemory<byte> command) => false;

    /// <summary>Tells whether applying a command now would read the disk.</summary>
    internal bool ReadsDisk(ReadOnlyMemory<byte> command) => false;

    /// <summary>Gets what makes one entry of several commands; null if each has its own.</summary>
    internal ICommandMerger? Merger => null;

    /// <summary>Executes a committed command whose bytes never change, so that parts of them may be kept.</summary>
    internal void Apply(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result) =>
        Apply(context, command.Span, result);

    /// <summary>Lets the machine refuse a command that its session would refuse or replay. It changes nothing.
    /// </summary>
    /// <returns>Whether it wrote a result.</returns>
    internal bool TryRefuse(ReadOnlySpan<byte> command, IBufferWriter<byte> result) => false;

    /// <summary>Tells whether a chained command may follow the command that had a result.</summary>
    internal bool IsSuccess(ReadOnlySpan<byte> result) => false;

    /// <summary>Gives a machine whose results can hold stored values what it calls while it applies a purge.</summary>
    internal void OnPurge(Action eraseResults)
    {
    }

    /// <summary>Learns that a chained command was executed. It changes no replicated state.</summary>
    internal void OnChained(RequestId request)
    {
    }

    /// <summary>Gets whether this release can execute a command that another node sends; a leader appends no
    /// other.</summary>
    internal bool CanApply(ReadOnlyMemory<byte> command) => true;

    /// <summary>Makes what was applied visible to readers; called once after a run of applies.</summary>
    internal void Publish()
    {
    }
}

/// <summary>Disk work that runs on a background thread while its owner continues.</summary>
public interface IBackgroundWork
{
    /// <summary>Does the work, once, on any thread; what it writes is durable when it returns.</summary>
    /// <exception cref="StorageFailedException">The disk failed. It isn't known whether what was written is
    /// durable.</exception>
    void Run();

    /// <summary>Tells the owner's state that the work is done. The owner calls it once, after <see cref="Run"/> has
    /// returned.</summary>
    /// <exception cref="InvalidOperationException"><see cref="Run"/> has not returned, or this was already
    /// called.</exception>
    void Completed();
}
