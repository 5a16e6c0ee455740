using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Groups.Moving;

/// <summary>Frees the replica of a placed group whose removal is committed, unless it has been added again.</summary>
/// <remarks>The replica stops in the turn of the check. Then its record is saved as freed, which is the commit point,
/// its files are deleted, and its entries in the write-ahead log are voided. The group may return only after that.
/// </remarks>
/// <param name="group">The replica.</param>
/// <param name="record">Its current record.</param>
/// <param name="generation">The generation of the placement that excludes this node.</param>
/// <param name="removal">A committed entry of the group at which this node is not a member.</param>
/// <param name="files">The data directory.</param>
internal sealed class FreeCommand(
    ReplicaGroup group, GroupRecord record, long generation, LogId removal, IFileSystem files) : ExecutorItem
{
    /// <summary>Gets what makes the record durable. It runs in the background.</summary>
    public required Action<GroupRecord> Save { get; init; }

    /// <summary>Gets what closes the replica's files. It runs in the background.</summary>
    public required Action Close { get; init; }

    /// <summary>Gets what is told whether the replica was freed, and any error that stopped the node.</summary>
    public required Action<bool, Exception?> Ended { get; init; }

    public override ReplicaGroup? Addressee => group;

    /// <summary>Removes what a crash left of freed replicas. Call it at a start, before the log has a writer.</summary>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static void FinishInterrupted(WriteAheadLog log, IFileSystem files, IEnumerable<GroupRecord> records)
    {
        GroupRecord[] placed = [.. records.Where(each => each.IsPlaced)];
        if (placed.Length == 0)
        {
            return;
        }

        // A killed process may have replaced a record without making that durable.
        files.SyncDirectory(DirectoryLayout.Catalog);
        GroupRecord[] freed = Array.FindAll(placed, each => each.IsFreed);
        GroupCatalog.DeleteStates(files, freed);
        WalBatch batch = new();
        foreach (GroupRecord each in freed)
        {
            if (log.Recovered.TryGetValue(each.Id, out RecoveredGroup? left))
            {
                Discard(batch, each.Id, hasLog: left.LastId != LogId.Zero);
                left.ReleaseEntries();
            }
        }

        log.Append(batch);
        log.Flush();
        ThrowIfFailed(log.Fault);
    }

    public override void Deliver(GroupExecutor executor)
    {
        if (generation < record.Generation || group.Presence?.IsRemovedBy(removal) != true)
        {
            Ended(false, null);
            return;
        }

        // The log keeps the entries until the record is saved, because a crash before that restarts the replica.
        executor.Detach(group, GroupRemovedException.Moved(group.Name));
        group.Presence.Leave();
        GroupRecord freed = PlacedRecords.Free(record, group.Raft, generation, removal);
        group.RunLast(new Deletion(this, freed, files, executor.Turn.Home));
    }

    public override void Refuse(Exception error) => Ended(false, error);

    // Segments are deleted from the front, so the empty base outlives every record that it voids.
    private static void Discard(WalBatch batch, GroupId id, bool hasLog)
    {
        if (hasLog)
        {
            batch.Install(id, LogId.Zero, default);
        }

        batch.Forget(id);
    }

    private static void ThrowIfFailed(Exception? fault)
    {
        if (fault is not null)
        {
            throw new StorageFailedException($"The write-ahead log failed: {fault.Message}", fault);
        }
    }

    private sealed class Deletion(FreeCommand owner, GroupRecord freed, IFileSystem files, IInbox home)
        : BackgroundItem(home)
    {
        protected override string Name => $"Freeing the replica of group {freed.Name}";

        public override void Refuse(Exception error) => owner.Refuse(error);

        protected override void Work()
        {
            owner.Save(freed);
            owner.Close();
            GroupCatalog.DeleteStates(files, [freed]);
        }

        protected override void Completed(GroupExecutor executor)
        {
            PersistBatch batch = new(executor.Turn.Home);
            Discard(batch.Wal, freed.Id, hasLog: true);
            batch.Wal.Completed = (_, error) => executor.Turn.Home.Post(new Discarded(owner, error));
            executor.PersistAlone(batch);
        }
    }

    private sealed class Discarded(FreeCommand owner, Exception? fault) : ExecutorItem
    {
        public override void Deliver(GroupExecutor executor)
        {
            owner.Ended(fault is null, fault);
            ThrowIfFailed(fault);
        }

        public override void Refuse(Exception error) => owner.Refuse(error);
    }
}
