using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Backup.Restoring;

/// <summary>Builds the data directory of a cluster's founder, as if it had just installed a snapshot of each group.
/// The identity file is written last: without it, a directory can neither be started nor initialized.</summary>
internal sealed class DirectoryRestore(BackupLocation location, IFileSystem files, RestoreOptions options)
{
    public required RestoredCluster Cluster { get; init; }

    /// <summary>Gets what turns encryption on in the empty directory; null for a plain one.</summary>
    public Func<EncryptedFileSystem>? Encrypt { get; init; }

    public List<RestoredGroup> Run(NodeId node)
    {
        RequireEmpty();
        using IDisposable locked = files.Lock(DirectoryLayout.Lock);
        RequireEmpty();
        try
        {
            IdentityContent identity = Cluster.NewIdentity(node);
            if (Encrypt is not null)
            {
                files = Encrypt();
                identity = identity with { Version = IdentityFile.EncryptedVersion };
            }

            Cluster.Floors.Write(files);
            return Write(identity, Cluster.ShareOf(node));
        }
        catch
        {
            RemoveWritten();
            throw;
        }
    }

    private List<RestoredGroup> Write(IdentityContent identity, RestorePlan[] plans)
    {
        WalBatch batch = new();
        List<RestoredGroup> restored = [];
        foreach (RestorePlan plan in plans)
        {
            (GroupState state, GroupId id) = (plan.Last, GroupId.FromName(plan.Last.Name));
            Membership members = Cluster.Layout.MembersOf(state);

            // A placed group has one restored replica. If that is restored again, it must start another history.
            long entropy = state.Layout is null ? Cluster.EntropyOf(state.Name) : Random.Shared.NextInt64();
            GroupRestore restore = new(location, files, options, members, Cluster.Floors, Cluster.Incarnation, entropy)
            {
                IsNewCluster = true,
            };
            StorePosition position = restore.Run(plan, DirectoryLayout.StateOf(id), out LogId last, out bool isEtcd);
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

        // The application may declare a placed store. Only the node that has restored it may start it.
        foreach (RestorePlan other in Cluster.Choice.Plans.Except(plans).Where(plan => plan.Last.Partition is null))
        {
            GroupCatalog.Write(files, CatalogRestore.RecordOf(other.Last, Membership.None) with { IsFreed = true });
        }

        CatalogRestore.Write(files, batch, Cluster);
        GroupKindsFile.Write(files, restored.ToDictionary(
            group => GroupId.FromName(group.Name), group => new RecordedKind(group.Kind, IsCertain: true)));

        // The log time of an idle group may be much older than its backup.
        DateTimeOffset takenAt = Cluster.Choice.Backup.CreatedAt;
        ClockFile.Write(
            files, Math.Min(takenAt.ToUnixTimeMilliseconds(), DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()));

        // Without it, the directory would look like one of an old release, which cannot hold the upgrade.
        CatalogVote.None.Write(files, identity.Incarnation);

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
                files.Delete(name + FilePath.TemporaryEnding);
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
