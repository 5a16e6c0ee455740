using Replication.Cluster.Levels;
using Replication.Cluster.Record;
using Replication.Raft;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Placing;

/// <summary>Changes the store's replica count through random nodes until the faults end.</summary>
internal sealed class CountOperator(SimulatedCluster cluster, FaultPlan plan)
{
    private const long Millisecond = 1_000_000;
    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Placement, 40);

    private SimulationConfig Config => cluster.Config;

    private GroupRecord First => new(cluster.Groups[0].Id, cluster.Groups[0].Name, GroupKind.KeyValueStore);

    public void Step()
    {
        if (!Config.ChangesReplicas || (cluster.Workload.IsStopped && cluster.Placement!.State.Count > 0))
        {
            return;
        }

        bool hasRecord = cluster.Placement!.State.HasRecord;
        if (cluster.Nodes[_random.Below(Config.Nodes)].Process?.Controller is { } controller)
        {
            controller.Catalog!.Propose(CatalogCodec.WriteChanges(hasRecord ? [DrawUpdate()] : Gate()));
        }

        SimulatedCallback.After(cluster, _random.LogBetween(200, hasRecord ? 12_000 : 2_000) * Millisecond, Step);
    }

    private CatalogChange[] Gate()
    {
        Membership nodes = new(cluster.Groups[^1].Oracle.Members.Committed.Members);
        CatalogChange level = CatalogChange.OfLevel(ClusterLevel.Record, nodes);
        return Config.StartsUnplaced ? [new(First, Incarnation: 1) { Source = GroupSource.Declared }, level] : [level];
    }

    private CatalogChange DrawUpdate()
    {
        // Fewer than three replicas would not survive a lost node.
        int least = plan.Faults.Any(fault => fault.Kind == FaultKind.Wipe) ? 3 : 1;
        int replicas = (int)_random.Between(least, Math.Clamp(Config.Nodes, least, 5));
        cluster.Write($"operator asks for {replicas} replicas");

        // The proposer's view of the members may be out of date.
        Membership known = new(cluster.Founders.Members.Take(1 + _random.Below(Config.Nodes)));
        return ReplicaUpdate.Of(First, replicas, known);
    }
}
