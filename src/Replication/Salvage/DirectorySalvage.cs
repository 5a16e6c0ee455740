using Replication.Backup.Format;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Wal;

namespace Replication.Salvage;

/// <summary>Saves what is intact in the directory of a stopped node as a new directory, which starts as after a
/// <see cref="QuorumRecovery"/>. The identity is written last, so an unfinished one cannot be started.</summary>
internal sealed class DirectorySalvage(IFileSystem source, IFileSystem target)
{
    private const int DefaultReplicas = 3;

    private static readonly string[] CopiedFiles =
    [
        IdentityFile.PeersName, GroupKindsFile.Name, ClockFile.Name, EpochFloors.FileName, CatalogVote.FileName,
        RecoveryFile.Name,
    ];

    private readonly InMemoryFileSystem _verified = new();
    private readonly List<string> _warnings = [];

    /// <summary>Gets the master keys, which open the source and encrypt the target.</summary>
    public IKeyWrapper? Keys { get; init; }

    /// <summary>Gets the names of defined groups, which the directory may know only by their ids.</summary>
    public IEnumerable<string> GroupNames { get; init; } = [];

    /// <summary>Gets the lowest new epoch of every store.</summary>
    public int Epoch { get; init; }

    /// <summary>Gets the cluster and the node, for a directory that has lost its identity.</summary>
    public (Guid ClusterId, ClusterMember Member)? Node { get; init; }

    public async Task<SalvageReport> RunAsync(CancellationToken cancellationToken)
    {
        if (!KeyRing.IsUsed(source))
        {
            throw new DataDirectoryException(
                "The data directory has no write-ahead log and no groups. Check the path, and that its disk is "
                + "mounted.");
        }

        using IDisposable sourceLock = source.Lock(DirectoryLayout.Lock);
        RequireEmptyTarget();
        IdentityContent identity = ReadIdentity();
        EncryptedDirectory.RequireKeyRing(source, identity);
        if (KeyRing.Exists(source))
        {
            source = DamagedFiles.TryCopySmall(source, _verified, KeyRing.FileName, _warnings)
                ? new EncryptedFileSystem(source, await UnlockAsync(cancellationToken).ConfigureAwait(false))
                : throw new StorageCorruptedException(
                    KeyRing.FileName, 0, "the data key is lost. Put back a copy of this file, or restore a backup.");
        }

        using IDisposable targetLock = target.Lock(DirectoryLayout.Lock);
        RequireEmptyTarget();
        if (Keys is not null)
        {
            target = (await EncryptedDirectory.PrepareAsync(target, Keys, cancellationToken).ConfigureAwait(false))();
        }

        return await BlockingStream.RunAsync(() => Write(identity)).ConfigureAwait(false);
    }

    private static ClusterMember SelfOf(IdentityContent content) =>
        content.Members.First(member => member.NodeId == content.Identity.NodeId);

    private static byte[] Complete(CatalogMachine machine, SavedRecord saved, GroupRecord[] groups, Membership alone)
    {
        if (saved.Catalog.Changes.Count > machine.State.Changes.Count
            || (saved.Catalog.Changes.Count == machine.State.Changes.Count
                && saved.Placement.Version > machine.Placement.Version))
        {
            byte[] snapshot = CatalogMachine.SnapshotOf(saved.Catalog.Changes, saved.Placement);
            machine.RestoreSnapshot(new MemoryStream(snapshot));
        }

        // Both may be late. The machine refuses the groups that it already knows.
        foreach (GroupRecord group in groups.Where(group => group.IsFromCatalog).OrderBy(each => each.Partition.Index))
        {
            machine.Execute(new(group with { Founders = alone }, IdentityContent.UnknownIncarnation)
            {
                Replicas = group.IsPlaced ? DefaultReplicas : 0,
            });
        }

        return CatalogMachine.SnapshotOf(machine.State.Changes, machine.Placement);
    }

    private void RequireEmptyTarget()
    {
        if (target.List("").FirstOrDefault(name => name != DirectoryLayout.Lock) is { } found)
        {
            throw new DataDirectoryException(
                $"The new directory is not empty: it holds '{found}'. Choose another, or empty this one if an "
                + "interrupted salvage left it.");
        }
    }

    private async Task<KeyRing> UnlockAsync(CancellationToken token) =>
        ((EncryptedFileSystem)await EncryptedDirectory.UnlockAsync(_verified, Keys, token).ConfigureAwait(false)).Keys;

    private IdentityContent ReadIdentity()
    {
        if (!DamagedFiles.TryCopySmall(source, _verified, IdentityFile.Name, _warnings))
        {
            (Guid cluster, ClusterMember node) = Node ?? throw new DataDirectoryException(
                $"The file '{IdentityFile.Name}' is damaged or missing. Give this node's --cluster-id, and its id and "
                + "address as --member ID=HOST:PORT.");
            DataDirectory.Initialize(_verified, cluster, node.NodeId, [node], Guid.NewGuid());
        }

        IdentityContent identity = IdentityFile.Read(_verified);
        return !SelfOf(identity).IsWitness ? identity : throw new DataDirectoryException(
            $"Node {identity.Identity.NodeId} is a witness and holds no data. Salvage the directory of a data node.");
    }

    private SalvageReport Write(IdentityContent old)
    {
        SavedRecord saved = CopySmallFiles(old.Incarnation);
        ClusterMember[] self = [SelfOf(old)];
        Membership alone = new([self[0].InGroup() with { Role = MemberRole.Voter }]);
        Dictionary<GroupId, GroupReport> reports;
        Boot boot;
        using (DamagedWal oldLog = new(source, _warnings))
        using (var newLog =
            WriteAheadLog.Open(new SegmentRecordLogFactory(), target, new() { Directory = DirectoryLayout.Log }))
        {
            SalvageContext context = new(source, oldLog, target, newLog, alone, _warnings);
            GroupRecord[] groups = [.. ListGroups(oldLog, saved, old.Incarnation)];
            reports = groups.ToDictionary(group => group.Id, group =>
                new GroupSalvage(context, group).Run(catalog => Complete(catalog, saved, groups, alone)));
            boot = new(newLog.Report.BootCount, Random.Shared.Next(1, int.MaxValue));
        }

        ReportPlacedElsewhere(old.Identity.NodeId, reports);

        // The old cluster may be recovered too, so the next number may be in use. Its nodes refuse any other.
        int incarnation = Math.Max(old.Incarnation + 1, GroupState.IncarnationAt(DateTimeOffset.UtcNow));
        NodeIdentity identity = old.Identity with { DirectoryId = Guid.NewGuid() };
        IdentityFile.Write(target, new(identity, self, self, BootHistory.None.With(boot), incarnation)
        {
            IsRecoveryDue = true,
            Version = Keys is null ? IdentityFile.TablesVersion : IdentityFile.EncryptedVersion,
            ConfiguredId = old.ConfiguredId,
        });
        return new(identity, [.. reports.Values.OrderBy(group => group.Name, StringComparer.Ordinal)], _warnings);
    }

    private SavedRecord CopySmallFiles(int incarnation)
    {
        foreach (string path in source.List(DirectoryLayout.Catalog).Where(DirectoryLayout.IsGroupId)
            .Select(name => FilePath.Combine(DirectoryLayout.Catalog, name)).Concat(CopiedFiles))
        {
            _ = DamagedFiles.TryCopySmall(source, target, path, _warnings);
        }

        if (EpochFloors.Read(target) is var floors && Epoch > floors.All)
        {
            (floors with { All = Epoch }).Write(target);
        }

        _ = DamagedFiles.TryCopySmall(source, _verified, SavedRecord.FileName, _warnings);
        return SavedRecord.Read(_verified, incarnation);
    }

    private IEnumerable<GroupRecord> ListGroups(DamagedWal log, SavedRecord saved, int incarnation)
    {
        Dictionary<GroupId, GroupRecord> recorded = GroupCatalog.Read(target).ToDictionary(group => group.Id);
        Dictionary<GroupId, RecordedKind> kinds = GroupKindsFile.Read(target);
        Dictionary<GroupId, string> names = GroupNames.Distinct().ToDictionary(GroupId.FromName);
        Dictionary<GroupId, GroupRecord> listed = saved.Catalog.Groups.Values.Concat(saved.Catalog.Local.Values)
            .Select(change => change.Group).Append(CatalogVote.Read(target, incarnation).Accepted)
            .OfType<GroupRecord>().DistinctBy(group => group.Id).ToDictionary(group => group.Id);
        foreach (GroupId id in log.Groups.Keys.Union(recorded.Keys).Union(new DirectoryReader(source).ListStates()))
        {
            if (recorded.TryGetValue(id, out GroupRecord? record))
            {
                if (record.HasReplica)
                {
                    yield return record;
                }
            }
            else if (listed.TryGetValue(id, out record))
            {
                GroupCatalog.Write(target, record);
                yield return record;
            }
            else if (!saved.Catalog.Removed.Contains(id))
            {
                GroupKind? kind = kinds.TryGetValue(id, out RecordedKind found) ? found.Kind : null;
                yield return new(id, names.GetValueOrDefault(id) ?? id.ToString(), kind);
            }
        }
    }

    private void ReportPlacedElsewhere(NodeId self, Dictionary<GroupId, GroupReport> reports)
    {
        IReadOnlyDictionary<GroupId, RecoveredGroup> logs = new DirectoryReader(target).ReadLog(new HashSet<GroupId>());
        IEnumerable<GroupId> kept =
            from record in GroupCatalog.Read(target)
            let log = logs.GetValueOrDefault(record.Id)
            where log is not null && PlacedRecovery.Keeps(
                self, log.MembershipOr(record.Founders ?? Membership.None), log.LastId, record.AbsentAt)
            select record.Id;
        foreach (GroupRecord group in StoredCatalog.ListPlacedGroups(target).ExceptBy(kept, group => group.Id))
        {
            reports[group.Id] = new(group.Name) { Losses = { new(LossKind.Elsewhere) } };
        }
    }
}
