using Replication.Diagnostics;
using Replication.Groups.Applying;
using Replication.Groups.Snapshots;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Manifests;
using Replication.Transport;

namespace Replication.Groups.Repair;

/// <summary>Deletes a replica's tables, with the leader's grant, if the state that it needs fits only in their place.
/// From then on it is repaired like a damaged replica, and keeps its term, vote and log.</summary>
internal sealed class TableDrop(ReplicaGroup replica, GroupContext group, GroupApplier applier, GroupRepair repair)
{
    private long? _ticket;
    private Instant _askAt;
    private volatile bool _isDeleting;

    /// <summary>Occurs when the replica accepts a grant, before it changes anything.</summary>
    public event Action? Accepted;

    /// <summary>Gets whether the tables are deleted, or about to be. Thread-safe.</summary>
    public bool IsDropped => _isDeleting || Store.Mark is not null;

    public Instant Deadline => _ticket is null ? Instant.Never : _askAt;

    private ManifestStore Store => repair.Engine.Store;

    private Instant Now => group.Turn.Now;

    /// <summary>Gets how long after a request its response is valid. That bounds the age of the poll.</summary>
    public static TimeSpan RequestLifetime(RaftConfig config) => 3 * config.ElectionTimeoutMax;

    public void Run()
    {
        if (!WouldHelp())
        {
            _ticket = null;
            return;
        }

        _ticket ??= ((long)group.Settings.BootId << 32) ^ Now.Nanoseconds;
        if (Now < _askAt)
        {
            return;
        }

        _askAt = Now + replica.Config.ElectionTimeoutMax;
        if (replica.Raft.Leader is { IsNone: false } leader
            && group.Turn.Transport.IsConnectedTo(leader))
        {
            group.Turn.Messages.Send(
                leader, new DropMessage(group.Id, DropStep.Request, replica.Raft.CurrentTerm, _ticket.Value, Now));
        }
    }

    /// <summary>Handles a message from the leader of the current term.</summary>
    public void Received(NodeId leader, DropMessage message)
    {
        switch (message.Step)
        {
            case DropStep.Poll when repair.Damage is null && _ticket is null:
                group.Turn.Messages.Send(leader, message.Reply(DropStep.Intact));
                break;
            case DropStep.Inquiry when message.Ticket != _ticket && !IsDropped:
                group.Turn.Messages.Send(leader, message.Reply(DropStep.Returned));
                break;
            case DropStep.Granted when message.Ticket == _ticket && message.AskedAt <= Now
                && Now - message.AskedAt <= RequestLifetime(replica.Config):
                TryDrop();
                break;
            default:
                break;
        }
    }

    private bool WouldHelp()
    {
        long needed = replica.Snapshots.RefusedBytes;
        if (needed == 0 || IsDropped || group.Raft.IsLeader)
        {
            return false;
        }

        // The mark itself needs a little space.
        long room = group.Turn.Disk.AvailableBytes - group.Settings.Snapshots.DiskReserveBytes;
        return room < needed && room + Store.DroppableBytes >= needed && group.Turn.CheckpointSpaceBytes > 0;
    }

    // If other disk work is running, the next request gets the same grant.
    private void TryDrop()
    {
        if (!WouldHelp() || applier.IsMachineBusy || !replica.Snapshots.StopReceiving())
        {
            return;
        }

        Accepted?.Invoke();
        (_isDeleting, _ticket) = (true, null);
        group.Turn.Logger.DroppingTables(group.Name, Store.DroppableBytes, replica.Snapshots.RefusedBytes);
        Store.Folder.Report(Store.Folder.Generation, DropMark.ErrorOf(Store.Folder));
        repair.Check();

        // The next transfer uses the same queue, so none of its files is deleted.
        new SnapshotWorker(replica.Snapshots, group.Turn)
            .Post("Deleting the tables", Delete, () => _isDeleting = false);
    }

    private void Delete()
    {
        // This waits for a running compaction. A replica under repair starts no other.
        repair.Engine.Compactor.Step();
        Store.Drop();
    }
}
