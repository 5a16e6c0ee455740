using Replication.Errors;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Records;
using Replication.Storage.Wal;

namespace Replication.Hosting;

/// <summary>What the data directory of a node that doesn't run holds, after every checksum in it was
/// compared.</summary>
/// <remarks>Immutable. The memory that it takes to make one is that of a start.</remarks>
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

    /// <summary>Gets whose directory it is.</summary>
    public NodeIdentity Identity { get; }

    /// <inheritdoc cref="DataDirectory.Incarnation"/>
    public int Incarnation { get; }

    /// <summary>Gets whether the cluster was recovered from here, and this node has not started since.</summary>
    public bool IsRecoveryDue { get; }

    /// <summary>Gets whether the node found out that this is an older copy: it doesn't start from it any
    /// more.</summary>
    public bool IsRolledBack { get; }

    /// <inheritdoc cref="DataDirectory.Boots"/>
    internal BootHistory Boots { get; }

    /// <summary>Gets the groups, in order of their names; of a damaged log as far as it can be read.</summary>
    /// <remarks>They include <c>(catalog)</c>.</remarks>
    public IReadOnlyList<GroupInspection> Groups { get; }

    /// <summary>Gets what is not as a stopping node leaves it; of each log and each file the first damage.</summary>
    public IReadOnlyList<FileFinding> Findings { get; }

    /// <summary>Gets whether something that was durable is not there any more: the node doesn't start.</summary>
    public bool IsDamaged => Findings.Any(finding => finding.Kind == FileFindingKind.Damage);

    /// <summary>Gets why the node has stopped after a recovery from lost nodes; null if it has not.</summary>
    internal LossStop? Stop { get; private init; }

    /// <summary>Reads a data directory; changes nothing.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="groupNames">Names of defined groups: on disk they have numbers only.</param>
    /// <returns>What it holds.</returns>
    /// <exception cref="DataDirectoryException">It is none, a node uses it, another release wrote it, or its log is
    /// gone.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged: nothing can be said of the
    /// rest.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static DataDirectoryInspection Read(IFileSystem files, params IEnumerable<string> groupNames)
    {
        ArgumentNullException.ThrowIfNull(groupNames);
        using DataDirectory directory = DataDirectory.OpenOffline(files);
        return Read(directory, groupNames);
    }

    /// <summary>Removes what a crash left: files half written, and the torn ends of logs. A directory with damage stays
    /// as it is.</summary>
    /// <param name="files">The directory.</param>
    /// <param name="groupNames">Names of defined groups: on disk they have numbers only.</param>
    /// <returns>What there was before.</returns>
    /// <exception cref="DataDirectoryException">It is none, a node uses it, or another release wrote it.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged.</exception>
    /// <exception cref="StorageFailedException">The disk failed; the call may be made again.</exception>
    /// <remarks>The next start does the same. Damage can't be repaired: what is lost here only other members have, and
    /// give to a node that joins.</remarks>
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
