using Replication.Backup.Format;
using Replication.Errors;
using Replication.Kv;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Backup.Restoring;

/// <summary>Builds the data directory of a cluster's only node, as if it had just installed a snapshot of each group.
/// The identity file is written last: without it, a directory can neither be started nor initialized.</summary>
internal sealed class DirectoryRestore(BackupLocation location, IFileSystem files, RestoreOptions options)
{
    /// <summary>Gets when the backup was taken. The log time of an idle group may be much older.</summary>
    public required DateTimeOffset TakenAt { get; init; }

    /// <summary>Gets what turns encryption on in the empty directory; null for a plain one.</summary>
    public Func<EncryptedFileSystem>? Encrypt { get; init; }

    public List<RestoredGroup> Run(Guid clusterId, ClusterMember node, RestorePlan[] plans, EpochFloors floors)
    {
        InMemoryFileSystem draft = new();
        DataDirectory.Initialize(draft, clusterId, node.NodeId, [node], Guid.NewGuid());

        // The old cluster may have been recovered or restored since the backup, so the next number may be in use.
        int incarnation = Math.Max(
            plans.Max(plan => plan.Last.Incarnation) + 1, GroupState.IncarnationAt(DateTimeOffset.UtcNow));
        RequireEmpty();
        using IDisposable locked = files.Lock(DirectoryLayout.Lock);
        RequireEmpty();
        try
        {
            IdentityContent identity = IdentityFile.Read(draft) with { Incarnation = incarnation };
            if (Encrypt is not null)
            {
                files = Encrypt();
                identity = identity with { Version = IdentityFile.EncryptedVersion };
            }

            floors.Write(files);
            return Write(identity, plans);
        }
        catch
        {
            RemoveWritten();
            throw;
        }
    }

    private List<RestoredGroup> Write(IdentityContent identity, RestorePlan[] plans)
    {
        Membership members = new(identity.Founders.Select(node => node.InGroup()));
        GroupRestore restore = new(location, files, options, members, identity.Incarnation);
        WalBatch batch = new();
        List<RestoredGroup> restored = [];
        foreach (RestorePlan plan in plans)
        {
            (GroupState state, GroupId id) = (plan.Last, GroupId.FromName(plan.Last.Name));
            StorePosition position = restore.Run(plan, out LogId last, out bool isEtcd);
            restored.Add(new(state.Name, state.Kind, position)
            {
                IsInCatalog = state.IsInCatalog,
                IsEtcd = isEtcd,
                Replicas = state.Layout?.Replicas,
            });
            batch.SetHardState(id, new HardState(last.Term, NodeId.None));
            batch.Install(id, last, MembershipCodec.Write(members));

            // A machine without a type name can only come from the host's definition.
            if (state.Kind != GroupKind.StateMachine || state.MachineType.Length > 0)
            {
                GroupCatalog.Write(files, CatalogRestore.RecordOf(state, members));
            }
        }

        CatalogRestore.Write(
            files, batch, Array.ConvertAll(plans, plan => plan.Last), members, identity.Incarnation,
            restore.AttachmentAt(default));
        GroupKindsFile.Write(files, restored.ToDictionary(
            group => GroupId.FromName(group.Name), group => new RecordedKind(group.Kind, IsCertain: true)));

        ClockFile.Write(
            files, Math.Min(TakenAt.ToUnixTimeMilliseconds(), DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()));

        // A recorded start keeps the node from waiting for a bootstrap.
        IdentityFile.Write(files, identity with { Boots = BootHistory.None.With(WriteLog(batch)) });
        return restored;
    }

    private Boot WriteLog(WalBatch batch)
    {
        using WriteAheadLog log = WriteAheadLog.Open(
            options.Records ?? new SegmentRecordLogFactory(), files, new() { Directory = DirectoryLayout.Log });
        log.Append(batch);
        log.Flush();
        return log.Fault is { } fault
            ? throw new StorageFailedException($"The write-ahead log failed: {fault.Message}", fault)
            : new Boot(log.Report.BootCount, Random.Shared.Next(1, int.MaxValue));
    }

    private void RequireEmpty()
    {
        if (files.List("").FirstOrDefault(name => name != DirectoryLayout.Lock) is { } found)
        {
            throw new DataDirectoryException(
                $"The data directory is not empty: it holds '{found}'. A restore never overwrites data. Choose a new "
                + "directory, or empty this one if an interrupted restore left it.");
        }
    }

    private void RemoveWritten()
    {
        try
        {
            string[] names = [IdentityFile.Name, GroupKindsFile.Name, ClockFile.Name, EpochFloors.FileName];
            foreach (string name in names.Append(KeyRing.FileName))
            {
                files.Delete(name);
                files.Delete(name + AtomicFile.TemporaryEnding);
            }

            // The identity must be gone for good before any data is.
            files.SyncDirectory("");
            string[] folders = [DirectoryLayout.Log, DirectoryLayout.Catalog, DirectoryLayout.Groups];
            Array.ForEach(folders, files.DeleteDirectory);
        }
        catch (StorageFailedException)
        {
            // The caller gets the first error, and the next restore reports what is left.
        }
    }
}
