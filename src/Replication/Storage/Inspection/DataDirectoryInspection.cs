using Replication.Raft;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Hosting;

/// <summary>The contents of a stopped node's data directory, with all checksums verified. Immutable.</summary>
/// <remarks>Reading one needs about as much memory as starting the node.</remarks>
public sealed class DataDirectoryInspection
{
    private DataDirectoryInspection(
        DataDirectory directory, IReadOnlyList<GroupInspection> groups, IReadOnlyList<FileFinding> findings)
    {
        Identity = directory.Identity;
        Incarnation = directory.Incarnation;
        IsRecoveryDue = directory.IsRecoveryDue;
        IsRolledBack = directory.IsRolledBack;
        Boots = directory.Boots;
        Groups = groups;
        Findings = findings;
    }

    /// <summary>Gets the cluster and node to which the directory belongs.</summary>
    public NodeIdentity Identity { get; }

    /// <inheritdoc cref="DataDirectory.Incarnation"/>
    public int Incarnation { get; }

    /// <summary>Gets whether a quorum recovery ran on this directory, and the node has not started since.</summary>
    public bool IsRecoveryDue { get; }

    /// <summary>Gets whether the node has detected that this is an older copy, and so refuses to start from
    /// it.</summary>
    public bool IsRolledBack { get; }

    /// <inheritdoc cref="DataDirectory.Boots"/>
    internal BootHistory Boots { get; }

    /// <summary>Gets the groups in order of name. A damaged log is read as far as possible.</summary>
    /// <remarks>They include <c>(catalog)</c>.</remarks>
    public IReadOnlyList<GroupInspection> Groups { get; }

    /// <summary>Gets the traces of crashes and the damage found. Only the first damage in each file or log is
    /// listed.</summary>
    public IReadOnlyList<FileFinding> Findings { get; }

    /// <summary>Gets whether durable data is damaged or missing, so that the node will not start.</summary>
    public bool IsDamaged => Findings.Any(finding => finding.Kind == FileFindingKind.Damage);

    /// <summary>Gets why the node has stopped after a recovery from lost nodes; null if it has not.</summary>
    internal LossStop? Stop { get; private init; }

    /// <summary>Reads a data directory without changing it.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="groupNames">The names of the defined groups, of which the directory stores only the ids.</param>
    /// <exception cref="DataDirectoryException">It is not a data directory, is in use, is from another release, or has
    /// lost its log.</exception>
    /// <exception cref="StorageCorruptedException">Its identity file is damaged.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static DataDirectoryInspection Read(IFileSystem files, params IEnumerable<string> groupNames)
    {
        ArgumentNullException.ThrowIfNull(groupNames);
        using DataDirectory directory = DataDirectory.OpenOffline(files);
        return Read(directory, groupNames);
    }

    /// <summary>Removes the partial files and torn log tails that a crash left. It does not change a damaged
    /// directory.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="groupNames">The names of the defined groups, of which the directory stores only the ids.</param>
    /// <returns>The contents before the repair.</returns>
    /// <exception cref="DataDirectoryException">It is not a data directory, is in use, or is from another
    /// release.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged.</exception>
    /// <exception cref="StorageFailedException">The disk failed; the call may be made again.</exception>
    /// <remarks>The next start does the same. To recover from damage, replace the node.</remarks>
    public static DataDirectoryInspection Repair(IFileSystem files, params IEnumerable<string> groupNames)
    {
        ArgumentNullException.ThrowIfNull(groupNames);
        using DataDirectory directory = DataDirectory.OpenOffline(files);
        DataDirectoryInspection found = Read(directory, groupNames);
        if (found.IsDamaged)
        {
            return found;
        }

        foreach (FileFinding finding in found.Findings)
        {
            string parent = FilePath.Parent(finding.File);
            if (finding.Kind == FileFindingKind.TornTail)
            {
                RecordLogCheck.CutTornTail(files, parent);
            }
            else
            {
                files.Delete(finding.File);
                files.SyncDirectory(parent);
            }
        }

        return found;
    }

    /// <summary>Reads a directory that is held.</summary>
    internal static DataDirectoryInspection Read(DataDirectory directory, IEnumerable<string> groupNames)
    {
        directory.RequireLogOfKnownNode(DirectoryLayout.Log);
        DirectoryReader reader = new(directory.View);
        reader.ListLeftovers(string.Empty);
        reader.ListLeftovers(DirectoryLayout.Log);
        Dictionary<GroupId, GroupRecord> catalog = reader.ReadCatalog().ToDictionary(group => group.Id);
        HashSet<GroupId> removed = [.. catalog.Values.Where(group => !group.HasReplica).Select(group => group.Id)];
        IReadOnlyDictionary<GroupId, RecoveredGroup> logs = reader.ReadLog(removed);
        bool isLogWhole = !reader.Findings.Any(finding => finding.Kind == FileFindingKind.Damage);
        Dictionary<GroupId, string> names = groupNames.Distinct().ToDictionary(GroupId.FromName);
        Membership founders = new(directory.Founders.Select(founder => founder.InGroup()));
        reader.Collect(() => GroupKindsFile.Read(directory.View));
        reader.Collect(() => EpochFloors.Read(directory.View));
        reader.Collect(() => CatalogVote.Read(directory.View, directory.Incarnation));
        reader.Collect(() => RecoveryFile.Read(directory.View));
        reader.Collect(() => RecoveryFile.Read(directory.View, RecoveryFile.CutsName));
        LossStop? stop = null;
        reader.Collect(() => stop = DeclaredLoss.Read(directory.View, directory.Incarnation).Stop);
        List<GroupInspection> groups = [];
        foreach (GroupId id in logs.Keys.Union(catalog.Keys).Union(reader.ListStates()).Except(removed).ToArray())
        {
            GroupRecord? created = catalog.GetValueOrDefault(id);
            string name = created?.Name ?? names.GetValueOrDefault(id) ?? id.ToString();
            RecoveredGroup log = logs.GetValueOrDefault(id) ?? new RecoveredGroup();
            log.HardState = created?.Freed.Latest(log.HardState) ?? log.HardState;
            groups.Add(Read(reader, id, name, log, isLogWhole, created?.Founders ?? founders));
        }

        groups.Sort((left, right) => string.CompareOrdinal(left.Name, right.Name));
        return new DataDirectoryInspection(directory, groups, reader.Findings) { Stop = stop };
    }

    private static GroupInspection Read(
        DirectoryReader reader, GroupId id, string name, RecoveredGroup log, bool isLogWhole, Membership founders)
    {
        Membership membership = log.MembershipOr(founders);
        LogId? state = reader.ReadState(id);
        LogId? received = reader.ReadReceived(id);
        if (received is { } snapshot && snapshot.Index >= (state ?? LogId.Zero).Index)
        {
            // As the next start will: the snapshot is taken up, and a log without its entry begins anew behind it.
            state = snapshot;
            log = log.Holds(snapshot) ? log : new RecoveredGroup { HardState = log.HardState, Base = snapshot };
        }

        if (isLogWhole && state is { } checkpoint)
        {
            reader.Collect(() => log.CheckFits(name, checkpoint));
        }

        return new GroupInspection
        {
            Id = id,
            Name = name,
            HardState = log.HardState,
            Base = log.Base,
            First = log.Entries.Count > 0 ? log.Entries[0].Id : LogId.Zero,
            Last = log.LastId,
            Committed = state ?? log.Base,
            IsStateRead = state is not null,
            Membership = membership,
            LogBytes = log.Entries.Sum(entry => (long)entry.PayloadBytes),
        };
    }
}
