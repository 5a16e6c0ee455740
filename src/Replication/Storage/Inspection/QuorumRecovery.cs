using System.Globalization;
using System.Text;
using Replication.Cluster.Record;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;

namespace Replication.Hosting;

/// <summary>Makes one surviving node the only voter, after a majority is permanently lost. <b>This can lose
/// acknowledged writes.</b></summary>
/// <remarks>Writes that this node lacks are lost, so choose the survivor with the highest
/// <see cref="GroupInspection.Last"/>. Never start another node on its old directory: peers refuse it, but clients
/// cannot tell.</remarks>
public sealed class QuorumRecovery
{
    private QuorumRecovery(DataDirectoryInspection found, IFileSystem files)
    {
        IEnumerable<GroupId> kept =
            from replica in found.Groups
            join record in GroupCatalog.Read(files) on replica.Id equals record.Id
            where record.HasReplica
                && PlacedRecovery.Keeps(found.Identity.NodeId, replica.Membership, replica.Last, record.AbsentAt)
            select replica.Id;
        GroupRecord[] placed = StoredCatalog.ListPlacedGroups(files);
        LostGroups = [.. placed.ExceptBy(kept, group => group.Id).Select(group => group.Name)];
        Found = found;
        Incarnation = found.Incarnation + 1;
    }

    /// <summary>Gets the directory's contents before the recovery.</summary>
    public DataDirectoryInspection Found { get; }

    /// <summary>Gets the placed groups and partitions of which this node is not a voter with data. The recovery loses
    /// them entirely: they stay unavailable until their store is deleted.</summary>
    public IReadOnlyList<string> LostGroups { get; }

    /// <summary>Gets the incarnation that the cluster enters.</summary>
    public int Incarnation { get; }

    /// <summary>Gets the name of the file in the data directory that keeps <see cref="Describe"/>.</summary>
    public string AuditFile => string.Create(CultureInfo.InvariantCulture, $"recovery-{Incarnation}.txt");

    /// <summary>Tells what a recovery would do, without changing anything.</summary>
    /// <param name="files">The surviving node's directory.</param>
    /// <param name="groupNames">The names of the defined groups, of which the directory stores only the ids.</param>
    /// <exception cref="DataDirectoryException">The directory is not initialized, or is in use, damaged, empty or
    /// already recovered.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public static QuorumRecovery Plan(IFileSystem files, params IEnumerable<string> groupNames)
    {
        ArgumentNullException.ThrowIfNull(groupNames);
        using DataDirectory directory = DataDirectory.OpenOffline(files);
        return Plan(directory, groupNames);
    }

    /// <summary>Recovers a stopped node. At its next start, it becomes the only voter of each group.</summary>
    /// <param name="files">The surviving node's directory.</param>
    /// <param name="clusterId">The cluster's id, which confirms that you accept the loss of data.</param>
    /// <param name="heading">The first line of the audit file, such as who did this and when.</param>
    /// <param name="groupNames">The names of the defined groups, of which the directory stores only the ids.</param>
    /// <returns>What was done.</returns>
    /// <exception cref="DataDirectoryException">The directory is not initialized, or is in use, damaged, empty, already
    /// recovered or of another cluster. Nothing was changed.</exception>
    /// <exception cref="StorageCorruptedException">Its identity is damaged.</exception>
    /// <exception cref="StorageFailedException">The disk failed. Inspect the directory to see whether the recovery took
    /// effect.</exception>
    /// <remarks>It is atomic, even across a power loss. The audit file is made durable first.</remarks>
    public static QuorumRecovery Execute(
        IFileSystem files, Guid clusterId, string heading, params IEnumerable<string> groupNames) =>
        Execute(files, clusterId, heading, epoch: 1, groupNames);

    /// <summary>Recovers, and starts every store in at least <paramref name="epoch"/>, from 1 to 60,000. Use it if the
    /// lost nodes may have issued fencing tokens in an epoch that this node never saw.</summary>
    /// <inheritdoc cref="Execute(IFileSystem, Guid, string, IEnumerable{string})"/>
    public static QuorumRecovery Execute(
        IFileSystem files, Guid clusterId, string heading, int epoch, params IEnumerable<string> groupNames)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(epoch, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(epoch, EpochFloors.Max);
        ArgumentNullException.ThrowIfNull(groupNames);
        using DataDirectory directory = DataDirectory.OpenOffline(files);
        if (directory.Identity.ClusterId != clusterId)
        {
            throw new DataDirectoryException(
                $"The data directory belongs to cluster {directory.Identity.ClusterId}, not to cluster {clusterId}, "
                    + "for which data loss was accepted. Nothing was changed.");
        }

        QuorumRecovery recovery = Plan(directory, groupNames);
        AtomicFile.Replace(
            files, recovery.AuditFile, Encoding.UTF8.GetBytes($"{heading}\n\n{recovery.Describe()}"));
        if (epoch > 1)
        {
            EpochFloors floors = EpochFloors.Read(files);
            (floors with { All = Math.Max(floors.All, epoch) }).Write(files);
        }

        directory.Recover();
        return recovery;
    }

    /// <summary>Describes what the recovery does, keeps and may lose, as lines of text.</summary>
    public string Describe()
    {
        NodeIdentity identity = Found.Identity;
        StringBuilder text = new();
        text.Append(CultureInfo.InvariantCulture, $"""
            Cluster {identity.ClusterId} goes on from node {identity.NodeId} alone, directory {identity.DirectoryId}.
            It enters incarnation {Incarnation}; nodes of incarnation {Found.Incarnation} are refused.
            Each store starts an epoch above those that this node knows. If it missed a failover, a recovery or the
            creation of a store, fencing tokens can go back: give a higher epoch (--epoch).

            """);
        foreach (GroupInspection group in Found.Groups.Where(group => !LostGroups.Contains(group.Name)))
        {
            DescribeLoss(group, text);
        }

        foreach (GroupInspection group in Found.Groups.Where(IsDamaged))
        {
            text.Append(CultureInfo.InvariantCulture, $"""

                DAMAGED: group {group.Name} stays unavailable. Choose another node, or run 'replication salvage'.

                """);
        }

        if (LostGroups.Count > 0)
        {
            text.Append(CultureInfo.InvariantCulture, $"""

                LOST ENTIRELY, because this node has no complete replica: {string.Join(", ", LostGroups)}.
                These placed groups stay unavailable, even if their own nodes are intact. To keep them, start all
                surviving nodes and run 'replication recover --lost-nodes IDS' instead. If the cluster has no
                record yet, export them from those nodes first, or restore a backup.

                """);
        }

        return text.ToString();
    }

    /// <summary>Tells whether a finding keeps the whole node from starting, and not only one group.</summary>
    internal static bool StopsNode(FileFinding finding) => finding.Kind == FileFindingKind.Damage
        && !finding.File.EndsWith(Storage.Tables.TableFolder.Extension, StringComparison.Ordinal)
        && FilePath.Name(finding.File) != Storage.Manifests.ManifestForm.FileName;

    private static QuorumRecovery Plan(DataDirectory directory, IEnumerable<string> groupNames)
    {
        if (directory.Self.IsWitness)
        {
            throw new DataDirectoryException(
                $"Node {directory.Identity.NodeId} is a witness and holds no data. Recover from the directory of a "
                    + "node that does.");
        }

        DataDirectoryInspection found = DataDirectoryInspection.Read(directory, groupNames);
        if (found.Findings.FirstOrDefault(StopsNode) is { } damage)
        {
            throw new DataDirectoryException(
                $"Cannot recover from this directory because it is damaged: {damage.Description} Recover from another "
                    + "node's directory, or save what is intact in this one with 'replication salvage'.");
        }

        if (found.IsRecoveryDue)
        {
            throw new DataDirectoryException(
                $"Recovery has already run: the cluster entered incarnation {found.Incarnation}. Start the node.");
        }

        return found.Groups.Any(group => group.Last != LogId.Zero)
            ? new QuorumRecovery(found, directory.View)
            : throw new DataDirectoryException(
                "This directory holds no entry of any group: there is nothing to recover from it.");
    }

    private static void DescribeLoss(GroupInspection group, StringBuilder text)
    {
        (LogId committed, LogId last) = (group.Committed, group.Last);
        text.Append(CultureInfo.InvariantCulture, $"""

            Group {group.Name}, members {group.Membership}, last entry {last}, committed for certain up to {committed}:
            - Lost, even if acknowledged: whatever was committed after entry {last.Index}.

            """);
        if (last != committed)
        {
            text.Append(CultureInfo.InvariantCulture, $"""
                - Kept, committed before or not: entries {committed.Index.Next()} to {last.Index}.
                  Writes among them that ended as Indeterminate take effect.
                - Lost too, if another node led in a term after {last.Term}: what it committed in the place of these.

                """);
        }
    }

    private bool IsDamaged(GroupInspection group) => Found.Findings.Any(finding =>
        finding.Kind == FileFindingKind.Damage && FilePath.Parent(finding.File) == DirectoryLayout.StateOf(group.Id));
}
