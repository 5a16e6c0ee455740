using System.IO.Hashing;
using Replication.Groups.Repair;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Tables;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Repair;

/// <summary>Checks that a damaged replica does not lead, shows no half entry, never goes back, and is repaired in the
/// end. The workload's checkers find wrong reads.</summary>
internal sealed class RepairOracle(SimulatedCluster cluster)
{
    private const long Second = 1_000_000_000;
    private const int MaxRepairSeconds = 300;
    private readonly Dictionary<(int Node, int Group), LogIndex> _damagedAt = [];

    public DropOracle? Drops { get; } = cluster.Config.HasTightDisks ? new(cluster) : null;

    /// <summary>Tells whether a node runs, and has no damage, whether it has found it or not.</summary>
    public static bool IsIntact(SimulatedNode node) => node.Process is { } process && process.Replicas.All(replica =>
        replica.Group.Repair is not { } repair
        || (repair.Damage is null
            && repair.Engine.Store.Current.AllTables.All(table => table.Info.IsInline || Matches(node, table))));

    /// <summary>Watches a replica that is starting.</summary>
    public void Watch(GroupReplica replica)
    {
        SimulatedNode node = replica.Process.Node;
        _damagedAt.Remove(KeyOf(replica));
        if (replica.Group.Repair is not { } repair)
        {
            return;
        }

        Drops?.Watch(replica, repair);
        repair.Started += () =>
        {
            cluster.Write($"{node.Number} is damaged: {repair.Damage!.Message}");
            cluster.Probes.Reached(repair.Engine.Store.IsStandIn ? Probe.ManifestLost : Probe.ReplicaDamaged);
            _damagedAt.TryAdd(KeyOf(replica), replica.Group.AppliedId.Index);

            // A repair would otherwise hide a bug that loses a file.
            if (cluster.Config.TableDamageMilliseconds == 0 && !node.Disk.IsDamaged && !repair.Drop.IsDropped
                && node.Disk.HitsOf(DiskFault.ReadError) == 0)
            {
                replica.Of.Oracle.Violate("unexpected-damage", $"node {node.Number}: {repair.Damage.Message}");
            }
        };
        repair.Reloaded += () =>
        {
            cluster.Write($"{node.Number} returns to checkpoint {replica.Group.AppliedId}");
            cluster.Probes.Reached(Probe.CheckpointReloaded);
            replica.Of.Oracle.Reloaded(node.Number, replica.Group.AppliedId);
        };
    }

    public void TurnEnded(GroupReplica replica)
    {
        int node = replica.Process.Node.Number;
        Drops?.TurnEnded(replica);

        // An adopted payload file is a table and a part of the log at once.
        if (replica.Process.Log.Repair.Count > 0 && !replica.Process.Node.Disk.HasTrouble
            && cluster.Config is not { HasPayloadFiles: true, TableDamageMilliseconds: > 0 })
        {
            replica.Of.Oracle.Violate("unexpected-damage", $"node {node} cannot read its log back");
        }

        if (replica.Group.Repair is { IsActive: true } repair)
        {
            CheckDamaged(replica, repair);
        }
        else if (_damagedAt.Count > 0 && _damagedAt.Remove(KeyOf(replica), out LogIndex before))
        {
            cluster.Write($"{node} is repaired at {replica.Group.AppliedId}");
            cluster.Probes.Reached(Probe.ReplicaRepaired);
            if (replica.Group.AppliedId.Index < before)
            {
                replica.Of.Oracle.Violate(
                    "repair-goes-back", $"node {node} serves entry {replica.Group.AppliedId} after entry {before}");
            }
        }
    }

    /// <summary>Runs a healed cluster until the scrubs have found all damage, and it is repaired.</summary>
    public void AwaitRepairs()
    {
        IEnumerable<SimulatedNode> damaged = cluster.Nodes.Where(node => !node.IsLost
            && (cluster.Config.TableDamageMilliseconds > 0 || node.Disk.HasTrouble)
            && !cluster.Groups.Any(group => !group.IsPlaced && cluster.Healing.WasReplaced(group, node))
            && (!IsIntact(node) || node.Process!.Rot is { IsRotten: true }));
        for (int seconds = 0; cluster.Violation is null && damaged.FirstOrDefault() is { } node; seconds++)
        {
            if (seconds == MaxRepairSeconds)
            {
                cluster.Violate("repair", $"node {node.Number} is damaged or down {seconds} s after healing");
            }

            cluster.RunUntil(cluster.Now + Second);
        }
    }

    private static (int, int) KeyOf(GroupReplica replica) => (replica.Process.Node.Number, replica.Of.Index);

    private static bool Matches(SimulatedNode node, Table table)
    {
        try
        {
            using IFile file = node.Cluster.Encryption.FilesOf(node).Open(table.Path, FileOpenMode.Existing);
            byte[] bytes = new byte[file.Length];
            return XxHash3.HashToUInt64(bytes.AsSpan(0, file.Read(0, bytes))) == table.Info.Hash;
        }
        catch (ReplicationException error) when (error is StorageFailedException or StorageCorruptedException)
        {
            return false;
        }
    }

    private void CheckDamaged(GroupReplica replica, GroupRepair repair)
    {
        int node = replica.Process.Node.Number;
        if (replica.Group.Raft.Role != RaftRole.Follower)
        {
            replica.Of.Oracle.Violate("damaged-leader", $"node {node} is damaged and a {replica.Group.Raft.Role}");
        }

        if (repair.Engine is { IsTorn: true } engine)
        {
            cluster.Probes.Reached(Probe.StateTorn);
            LogIndex published = engine.Published.Current.Id.Index;
            if (published > LogIndex.Max(replica.Group.AppliedId.Index, engine.CheckpointId.Index)
                && published > _damagedAt[KeyOf(replica)] && published == engine.AppliedIndex)
            {
                replica.Of.Oracle.Violate("half-entry", $"node {node} has published a part of entry {published}");
            }
        }
    }
}
