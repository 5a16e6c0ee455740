using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.States;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>A full backup of a site's store, which the production code restores with a new history and no links.
/// </summary>
internal sealed class SiteBackup
{
    private readonly byte[] _state;
    private readonly LogId _id;

    public SiteBackup(SiteNode node)
    {
        GroupReplica replica = node.Process.Replicas[0];
        long reads = replica.TableReads;
        using MemoryStream bytes = new();
        using IKeyValueSnapshot state = node.Machine.RevisionEngine!.CaptureSnapshot();
        KeyValueStateForm.Write(bytes, KeyValueStateKind.Store, state);
        replica.Process.OracleReads += replica.TableReads - reads;
        (_state, _id) = (bytes.ToArray(), new(state.Id.Term.Next(), new(state.Id.Index.Value + 1_000)));
    }

    /// <summary>Writes the disks of a cluster like the given one.</summary>
    public SimulatedDisk[] Restore(SimulatedCluster cluster, long entropy)
    {
        SimulatedDisk disk = new((ulong)entropy);
        SimulatedGroup group = cluster.Groups[0];
        LogId last = Install(disk, group, entropy);
        WalBatch batch = new();
        batch.SetHardState(group.Id, new HardState(last.Term, NodeId.None));
        batch.Install(group.Id, last, MembershipCodec.Write(group.Founders));
        using (var log = WriteAheadLog.Open(
            new SegmentRecordLogFactory(), disk, NodeProcess.Options(cluster.Config, NodeProcess.LogDirectory)))
        {
            log.Append(batch);
            log.Flush();
        }

        return [.. cluster.Nodes.Select(_ => disk.DurableImage())];
    }

    private LogId Install(SimulatedDisk disk, SimulatedGroup group, long entropy)
    {
        using IKeyValueEngine engine =
            new LsmEngineFactory().Open(disk, new SegmentRecordLogFactory(), group.Directory, new());
        KeyValueStateReader reader = new(new MemoryStream(_state), "backup", KeyValueStateKind.Store, _id);
        StoreHead head = GroupRestore.HeadOf(
            StoreHead.Decode(reader.Metadata), group.Name, incarnation: 1, _id, new(0, new Dictionary<string, int>()));
        var installation = (StateInstallation)engine.CaptureInstall();
        installation.Metadata = head;
        installation.Run(
            _id, reader.Timestamp, AttachmentAt(reader.Timestamp),
            reader.Records().Where(record => record.Space == KeySpace.User || GroupRestore.IsStoreRow(record)));
        installation.Completed();
        new StoreReplay((IRevisionEngine)engine, head with { }, new(), AttachmentAt)
            .Finish(mayLackRenewals: true, CopyOrigin.BranchTime(isNewCluster: true, isEdge: false), entropy);
        return engine.CheckpointId;

        ReadOnlyMemory<byte> AttachmentAt(HybridTimestamp at) => GroupRestore.AttachmentOf(group.Founders, at);
    }
}
