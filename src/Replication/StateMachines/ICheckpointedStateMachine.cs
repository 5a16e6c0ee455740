using System.Buffers;
using Replication.Errors;
using Replication.Raft.Primitives;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>A state machine together with its place on disk: restarts from its last checkpoint instead of the whole
/// log.</summary>
/// <remarks>
/// One owner makes all calls, one at a time, but <see cref="IBackgroundWork.Run"/>. What is applied is durable only
/// with a checkpoint: after a restart the owner applies the entries after <see cref="CheckpointId"/> again. Whoever
/// opens one on a disk gets it at its newest durable checkpoint; a damaged one is a
/// <see cref="StorageCorruptedException"/>, never made up for by an older one. After a
/// <see cref="StorageFailedException"/> it is only disposed, and never while a Run is under way.
/// </remarks>
public interface ICheckpointedStateMachine : IDisposable
{
    /// <summary>Gets the entry that the newest durable checkpoint holds; <see cref="LogId.Zero"/> if there is
    /// none.</summary>
    /// <remarks>The log up to it may be gone: it never goes back, neither by a restart nor by a power loss.</remarks>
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

    /// <summary>Captures a checkpoint of what is applied; cheap. At most one is under way.</summary>
    /// <param name="id">The last applied entry, or a later one that was no command.</param>
    /// <param name="attachment">Stored beside it: client sessions, up to about 70 MiB. Not changed
    /// afterwards.</param>
    /// <returns>The disk work, to be run elsewhere while applies go on. <see cref="CheckpointId"/> moves when it is
    /// completed.</returns>
    /// <exception cref="InvalidOperationException">The last one is not completed.</exception>
    IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment);

    /// <summary>Captures what is applied, to be written as a snapshot file for another node; cheap. Not while other
    /// work of the machine is under way.</summary>
    /// <param name="id">As for a checkpoint.</param>
    /// <param name="attachment">As for a checkpoint.</param>
    /// <param name="path">The file, relative to the root of the file system that the machine was opened on; its
    /// directory is there. A file of that name is replaced.</param>
    /// <param name="reserveBytes">What must stay free on the disk, as in
    /// <see cref="Hosting.SnapshotFile.TryWrite"/>.</param>
    /// <returns>The disk work, to be run elsewhere while applies go on. The file, in the form of
    /// <see cref="Hosting.SnapshotFile"/>, is whole and its content durable when it has run; its name is the
    /// caller's to make durable. If there was no room there is no file.</returns>
    IBackgroundWork CaptureExport(LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes);

    /// <summary>Begins to replace the whole state by that of a snapshot file from another node. Not while other work
    /// of the machine is under way.</summary>
    /// <param name="path">The file, relative to the same root; only read.</param>
    /// <param name="check">Called by <see cref="IBackgroundWork.Run"/> with the entry and the attachment of the file
    /// before anything is changed; what it throws refuses the file.</param>
    /// <returns>The disk work. When it has run, the file's state is the newest durable checkpoint; if it ends earlier,
    /// by an error, a crash or a power loss, the next start finds the old checkpoint or the new one, and may do all
    /// of this again if it is the old one. When it is completed, the file's state is what is applied and
    /// published.</returns>
    /// <remarks>Until it is completed nothing is applied, and a user's machine is not queried. Run refuses a file
    /// whose entry is not later than the last applied one (<see cref="ArgumentException"/>: a state never goes back),
    /// that is damaged or holds something else (<see cref="StorageCorruptedException"/>), or that only a newer release
    /// can read (<see cref="NewerFormatException"/>). After any error the machine is only disposed.</remarks>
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

/// <summary>Disk work of a state machine, beside the executor: on a background worker in production, as an event in a
/// simulation.</summary>
public interface IBackgroundWork
{
    /// <summary>Does the work, once, on any thread; what it writes is durable when it returns.</summary>
    /// <exception cref="StorageFailedException">The disk failed. It isn't known whether what was written is
    /// durable.</exception>
    void Run();

    /// <summary>Takes note that the work is done; called by the owner, once, after <see cref="Run"/> has
    /// returned.</summary>
    /// <exception cref="InvalidOperationException">It has not returned, or this was called before.</exception>
    void Completed();
}
