using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Log.Machine;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>Writes a backup of a store or log, or an empty one, as a snapshot that a held replica has received.
/// </summary>
internal sealed class ReplacementSnapshot(DataDirectory directory, GroupRecord group, Membership members)
{
    // Versions and session ids are log indexes. Those of the lost group, or of an earlier replacement, must not return.
    private const long IndexGap = RecoveryTerms.ReplacementGap;

    private readonly IFileSystem _files = directory.View;
    private readonly SnapshotFolder _folder = new(directory.View, DirectoryLayout.SnapshotsOf(group.Id));

    // It lies within the group's own folder, so it is encrypted and deleted like the group's other files.
    private readonly string _scratch = FilePath.Combine(DirectoryLayout.SnapshotsOf(group.Id), "restoring");

    /// <summary>Tells whether an entry is the last of such a snapshot, with or without a backup's content.</summary>
    public static bool EndsAt(LogId id, bool hasBackup) =>
        RecoveryTerms.IsHold(id.Term.Next()) && hasBackup == (id.Index.Value % IndexGap != 0);

    /// <param name="backup">The content; null for none.</param>
    /// <param name="number">The recovery that holds the replica.</param>
    /// <param name="reserveBytes">What must stay free on the disk.</param>
    public ReceivedSnapshot Write(GroupBackup? backup, long number, long reserveBytes)
    {
        _folder.PrepareShipment();
        _files.DeleteDirectory(_scratch);
        try
        {
            LogId restored = backup is null ? default : Restore(backup, number, reserveBytes);
            LogId id = new(new Term(RecoveryTerms.HoldOf(number).Value - 1), restored.Index + (number * IndexGap));
            Export(id, reserveBytes);
            _folder.KeepReceiving();
            return new ReceivedSnapshot(id, _folder.Received);
        }
        finally
        {
            _files.DeleteDirectory(_scratch);
        }
    }

    private LogId Restore(GroupBackup backup, long number, long reserveBytes)
    {
        long bytes = backup.Plan.Copies.SelectMany(copy => copy.Files)
            .Sum(file => (long)Math.Max(file.UncompressedBytes, file.Bytes));
        if (_files.GetFreeBytes() - (2 * bytes) < reserveBytes)
        {
            throw NoSpace();
        }

        GroupRestore restore = new(
            backup.Location, _files, new RestoreOptions(), members, backup.Floors, Math.Max(1, directory.Incarnation),
            GroupId.FromName($"{directory.Identity.ClusterId} {group.Id} {number}").Value & long.MaxValue);
        restore.Run(backup.Plan, _scratch, out LogId last, out _);
        return last;
    }

    private void Export(LogId id, long reserveBytes)
    {
        IKeyValueEngine engine = new LsmEngineFactory()
            .Open(_files, new SegmentRecordLogFactory(), _scratch, new() { ValueCacheBytesMax = 16 << 20 });
        using ICheckpointedStateMachine machine = group.Kind == GroupKind.KeyValueStore
            ? new KvStateMachine(engine, _files, group.Partition)
            : new LogStateMachine(engine, _files);
        ReadOnlyMemory<byte> attachment = machine.CheckpointId == LogId.Zero
            ? GroupRestore.AttachmentOf(members, default)
            : machine.CheckpointAttachment;
        IBackgroundWork export = machine.CaptureExport(id, attachment, _folder.Receiving, reserveBytes);
        export.Run();
        export.Completed();
        if (!_files.List(FilePath.Parent(_folder.Receiving)).Contains(FilePath.Name(_folder.Receiving)))
        {
            throw NoSpace();
        }

        _folder.SyncReceiving();
    }

    private ClusterException NoSpace() => new(
        ClusterError.Refused,
        $"Node {directory.Identity.NodeId} needs twice the size of '{group.Name}' above its disk reserve. Add space, "
        + "or use another node.");
}
