using Replication.Backup.Format;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;
using Replication.Storage.Wal;

namespace Replication.Backup.Restoring;

/// <summary>Founds a restored cluster's catalog with the restored groups that the old one listed. Nodes that join
/// learn from it which groups to host, and the epoch floors of the others.</summary>
internal static class CatalogRestore
{
    /// <summary>Gets the index of the restored snapshot. Only an elected leader appends after it.</summary>
    public static LogIndex SeedIndex => new(1);

    public static GroupRecord RecordOf(GroupState state, Membership members)
    {
        GroupRecord record =
            new(GroupId.FromName(state.Name), state.Name, state.Kind) { StateMachineType = state.MachineType };
        return state.Layout is null
            ? record
            : record with { Founders = members, IsFromCatalog = true, IsPlaced = true };
    }

    public static void Write(IFileSystem files, WalBatch batch, RestoredCluster cluster)
    {
        GroupState[] restored = Array.ConvertAll(cluster.Choice.Plans, plan => plan.Last);
        (Membership members, int incarnation) = (cluster.Layout.Members, cluster.Incarnation);
        CatalogChange[] changes =
        [
            .. from state in restored.OrderBy(state => state.Store, StringComparer.Ordinal)
                   .ThenBy(state => state.Partition?.Index)
               where state.IsInCatalog
               let replicas = state.Layout?.Replicas ?? 0
               let record = RecordOf(state, cluster.Layout.MembersOf(state))
               select new CatalogChange(record, incarnation) { Replicas = replicas },
        ];
        CatalogChange[] floors =
        [
            .. cluster.Floors.List().ExceptBy(restored.Select(state => state.Store), each => each.Store)
                .OrderBy(each => each.Store, StringComparer.Ordinal)
                .Select(each => new CatalogChange(GroupRecord.OfFloor(each.Store, each.Floor), incarnation)),
        ];
        if (changes.Length + floors.Length == 0)
        {
            return;
        }

        GroupId id = new(cluster.EntropyOf(group: ""));
        LogId last = new(new Term(1), SeedIndex);
        ReadOnlyMemory<byte> attachment = GroupRestore.AttachmentOf(members, default);
        string folder = DirectoryLayout.StateOf(id);
        FilePath.CreateDurableDirectory(files, folder);
        SnapshotFile.Write(
            files, FilePath.Combine(folder, SnapshotFileFormat.NameOf(last)), last, attachment,
            state => state.Write(CatalogMachine.Seed([.. changes, .. floors])));
        files.SyncDirectory(folder);
        batch.SetHardState(id, new HardState(last.Term, NodeId.None));
        batch.Install(id, last, MembershipCodec.Write(members));
        GroupCatalog.Write(files, GroupRecord.OfCatalog(id, members));
    }
}
