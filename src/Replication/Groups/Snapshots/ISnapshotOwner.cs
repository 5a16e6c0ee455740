using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Manifests;

namespace Replication.Groups.Snapshots;

/// <summary>The group whose snapshots are sent and received. Called on its executor, within a turn.</summary>
internal interface ISnapshotOwner
{
    string Name { get; }

    GroupId Id { get; }

    /// <summary>Gets the last applied entry.</summary>
    LogId AppliedId { get; }

    /// <summary>Gets the oldest state that this node would install.</summary>
    LogIndex NeededIndex => AppliedId.Index.Next();

    /// <summary>Gets the entry after which this node's log begins.</summary>
    LogIndex LogBase { get; }

    /// <summary>Gets the durable state of the built-in engine; null for any other engine or machine.</summary>
    ManifestStore? Store { get; }

    /// <summary>Gets whether members get the files of <see cref="Store"/> instead of a logical snapshot.</summary>
    bool ShipsFiles { get; }

    /// <summary>Gets the serial queue for transfers; null for the disk queue that all groups share.</summary>
    IInbox? Queue => null;

    /// <summary>Gets whether the state machine has disk work under way: it does one thing at a time.</summary>
    bool IsMachineBusy { get; }

    /// <summary>Gets the group's slot, which tells when it is removed.</summary>
    GroupSlot? Slot => null;

    /// <summary>Tells whether the durable manifest can serve a follower that needs an entry. If not, it asks for a
    /// checkpoint, whose end wakes the group.</summary>
    bool RequireCheckpoint(LogIndex index);

    /// <summary>Continues on the executor once the state machine calls made so far have finished.</summary>
    void AfterMachineCalls(Action then) => then();

    /// <summary>Disk work is done: the next run of sender and receiver is due in this turn.</summary>
    void WakeForSnapshots();

    /// <summary>Captures the applied state, to be written as a snapshot file.</summary>
    /// <param name="path">Where to; nothing is there.</param>
    SnapshotExport CaptureExport(string path);

    /// <summary>Ends an export whose snapshot has thrown, in place of its completion.</summary>
    void ExportFailed(SnapshotWriterException error) => error.Release();

    /// <summary>Sending to a follower is over: it has the state or a newer one, or was not heard of for long. Its log
    /// is to be probed, and a snapshot sent anew if that shows the need.</summary>
    void SnapshotSendingEnded(NodeId follower);

    /// <summary>A snapshot was received and will survive a crash: it is to be installed, and then
    /// <see cref="SnapshotReceiver.Installed"/> to be called.</summary>
    void SnapshotReceived(ReceivedSnapshot snapshot);
}

/// <summary>An applied state on its way to a file.</summary>
/// <param name="Id">The last entry that it holds.</param>
/// <param name="Work">Writes the file and makes it durable.</param>
internal readonly record struct SnapshotExport(LogId Id, IBackgroundWork Work);

/// <summary>A whole snapshot file from a leader.</summary>
/// <param name="Id">The last entry that its state holds.</param>
/// <param name="Path">Where it is.</param>
internal sealed record ReceivedSnapshot(LogId Id, string Path);
