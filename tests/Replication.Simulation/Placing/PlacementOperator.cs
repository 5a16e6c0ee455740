using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Placing;

/// <summary>Creates the partitioned store. Until the faults end, it drains nodes, takes them back, rebalances and
/// cancels, each time through a random node.</summary>
internal sealed class PlacementOperator(SimulatedCluster cluster, FaultPlan plan)
{
    private const long Millisecond = 1_000_000;
    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Placement, 2);

    private PlacementState State => cluster.Placement!.State;

    public void Step()
    {
        if (State.Count > 0 && cluster.Workload.IsStopped)
        {
            return;
        }

        if (Pick(cluster.Nodes).Process?.Controller is { } controller
            && (State.Count > 0 || !cluster.Config.StartsUnplaced))
        {
            if (State.Count == 0)
            {
                Create(controller);
            }
            else
            {
                PlacementCommand command = Draw();
                cluster.Write($"operator asks node {controller.Id} for {command}");
                controller.ProposeToCatalog([command]);
                MayStall(command);
            }
        }

        SimulatedCallback.After(cluster, _random.LogBetween(20, State.Count == 0 ? 300 : 3_000) * Millisecond, Step);
    }

    // The group elects another leader and moves on, while the old one still looks like the leader to its agent.
    private void MayStall(PlacementCommand command)
    {
        if (command is StartMoves { Moves: [{ Move: var move }] } && cluster.Config.Faults.HasFlag(FaultClasses.Pauses)
            && cluster.Node(move.From).Leads(cluster.Group(move.Group)) && _random.Chance(0.5))
        {
            cluster.Write($"{move.From} stalls{cluster.Suffix(cluster.Group(move.Group))}");
            cluster.Node(move.From).Process!.Controller!
                .Stall(move.Group, _random.Between(2_000, 12_000) * Millisecond);
        }
    }

    private void Create(SimulatedController controller)
    {
        // A restored store starts on one node and grows. Until then it cannot survive the loss of that node.
        SimulationConfig config = cluster.Config;
        bool grows = PlacementProfile.MayGrow(config.Seed) && plan.Faults.All(fault => fault.Kind != FaultKind.Wipe);
        IReadOnlyList<NodeId[]>? places = PlacementPlanner.Place(
            controller.Agent.View().ToPlannerInput(), SimulatedGroup.PlacedStore, config.Partitions,
            grows ? 1 : config.PlacedReplicas);
        if (places is not null)
        {
            controller.Catalog!.Propose(CatalogCodec.WriteChanges([.. cluster.Groups.Zip(places, Creation)]));
        }
    }

    private CatalogChange Creation(SimulatedGroup group, NodeId[] nodes)
    {
        GroupRecord record = new(group.Id, group.Name, GroupKind.KeyValueStore)
        {
            Founders = new Membership(nodes.Select(node => SimulatedCluster.NewMember(cluster.Config, node.Value))),
            IsFromCatalog = true,
            IsPlaced = true,
            Epoch = 1,
        };
        return new CatalogChange(record, Incarnation: 1) { Replicas = cluster.Config.PlacedReplicas };
    }

    private PlacementCommand Draw()
    {
        PlacedGroup group = Pick([.. State.Groups]);
        return _random.Below(10) switch
        {
            < 5 when State.Draining.Count > 0 => new SetDraining(Pick(State.Draining), IsDraining: false),
            < 6 => new SetDraining(Pick(group.Holders), IsDraining: true),
            < 8 when DrawSwap(group) is { } move => new StartMoves(State.Decisions, [new(move, group.Generation)]),
            < 9 => new RequestRebalance(),
            _ => new CancelRebalance(),
        };
    }

    // A move within a region keeps the tolerance, so it needs no planner. It unbalances the cluster.
    private PlannedMove? DrawSwap(PlacedGroup group)
    {
        SimulationConfig config = cluster.Config;
        NodeId from = Pick(group.Nodes);
        NodeId[] targets =
        [
            .. cluster.Founders.Members.Where(node => node.HoldsData)
                .Where(node => node.Region == config.RegionOf(from.Value) && node.Id.Value != config.ExcludedNode)
                .Select(node => node.Id).Except(group.Nodes),
        ];
        return targets.Length > 0 && State.Moving.Count() < config.MaxConcurrentMoves
            ? new PlannedMove(group.Id, from, Pick(targets), MoveCause.Balance)
            : null;
    }

    private T Pick<T>(IReadOnlyList<T> items) => items[_random.Below(items.Count)];
}
