using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Groups.Proposals;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Placing;

/// <summary>Gives the cluster its record. Until the faults end, it adds, replaces and removes nodes, changes groups by
/// hand and unpins them, each time through a random node and without waiting for the result.</summary>
internal sealed class NodeOperator(SimulatedCluster cluster, FaultPlan faults)
{
    private const long Millisecond = 1_000_000;
    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Placement, 3);

    // Every group then needs three voters at all times.
    private readonly bool _losesNode = faults.Faults.Any(fault => fault.Kind == FaultKind.Wipe);
    private int _edits;

    private PlacementState State => cluster.Placement!.State;

    private RosterOracle Oracle => cluster.Placement!.Roster;

    /// <summary>Asks a group's leader for a change, as <c>replication members</c> does.</summary>
    public static void Edit(SimulatedGroup group, Func<Membership, IEnumerable<RaftMember>> change)
    {
        if (group.Leader is { Process: { } process } leader && leader.RaftOf(group).Membership is var present
            && change(present).ToArray() is var wanted && MemberLists.IsValid(wanted))
        {
            process.Home.Post(new MembersProposal(Term.Zero)
            {
                Group = process.Replicas[group.Index].Group,
                Payload = MembershipRequest.ToPayload(wanted, present),
            });
        }
    }

    public void Step()
    {
        SimulatedGroup[] unlisted =
            [.. Oracle.Groups.Where(group => cluster.Deployments is null && State.Roster.Find(group.Id) is null)];
        if (cluster.Workload.IsStopped && unlisted is [])
        {
            return;
        }

        if (Pick(cluster.Nodes).Process?.Controller is { } controller)
        {
            if (!State.HasRecord && cluster.Deployments is null)
            {
                IEnumerable<SimulatedGroup> adopted = unlisted.Take(_losesNode ? unlisted.Length : 1);
                CatalogChange gate = CatalogChange.OfLevel(ClusterLevel.Record, unlisted[0].Founders);
                controller.Catalog!.Propose(CatalogCodec.WriteChanges([.. adopted.Select(Declaration), gate]));
            }
            else if (unlisted is [var late, ..] && (State.Roster.Nodes.Count > 3 || cluster.Workload.IsStopped))
            {
                // It starts with the members that the catalog had before a change.
                controller.Catalog!.Propose(CatalogCodec.WriteChanges([Declaration(late)]));
            }
            else if (State.Count > 0 && controller.Agent.State.HasRecord)
            {
                Act(controller, controller.Agent.Plan());
            }
        }

        SimulatedCallback.After(cluster, _random.LogBetween(20, unlisted is [] ? 4_000 : 300) * Millisecond, Step);
    }

    private CatalogChange Declaration(SimulatedGroup group)
    {
        CatalogChange change =
            new(new GroupRecord(group.Id, group.Name, GroupKind.KeyValueStore), 1) { Source = GroupSource.Declared };
        return State.Roster.Admits(group.Founders)
            ? change with { Seed = group.Founders }
            : change with { Pinned = [group.Id] };
    }

    private void Act(SimulatedController controller, NodePlan plan)
    {
        (RaftMember node, RaftMember member) = (Pick(cluster.Founders.Members), Pick(plan.Nodes.Members));
        bool isOutside = plan.Roster.Find(node.Id) is null or { State: NodeState.Removed };
        bool isAllowed = node.Id.Value != cluster.Config.ExcludedNode;
        int draw = _random.Below(12);
        PlacementCommand? command = draw switch
        {
            < 2 when isOutside || plan.Nodes.Find(node.Id) is not null => plan.Add(node, NodeId.None),
            < 7 when isOutside && isAllowed && node.HoldsData => plan.Add(node, member.Id),
            < 4 when !_losesNode && plan.Nodes.Members.Count > 3 && plan.GroupThatCannotLose(member.Id) is null =>
                plan.Remove(member.Id),
            7 => new Unpin(Pick(Oracle.Groups).Id),
            _ => null,
        };
        if (command is not null)
        {
            Oracle.Asked(command);
            controller.ProposeToCatalog([command]);
        }
        else if (draw >= 10 && isAllowed)
        {
            EditByHand(draw == 10 ? Oracle.Groups : [Pick(Oracle.Groups)], node);
        }
    }

    // Each change gives one member a new address, by which the oracle recognizes it.
    private void EditByHand(SimulatedGroup[] groups, RaftMember node)
    {
        (string address, int kind) = ($"edit{++_edits}", _losesNode ? 0 : _random.Below(3));
        cluster.Write($"operator makes {address} of kind {kind} to node {node.Id} in {groups.Length} groups");
        foreach (SimulatedGroup group in groups.Where(group => State.Roster.Find(group.Id) is not null))
        {
            Edit(group, present =>
            {
                IEnumerable<RaftMember> others = present.Members.Where(member => member.Id != node.Id);
                IEnumerable<RaftMember> members = kind switch
                {
                    1 when others.VoterIds().Count() >= 2 => others,
                    2 when node.HoldsData && present.Find(node.Id) is null =>
                        others.Append(MemberLists.AsLearner(node)),
                    2 => others.Append(node),
                    _ => present.Members,
                };
                return members.Select((member, at) => at == 0 ? member with { Address = address } : member);
            });
        }
    }

    private T Pick<T>(IReadOnlyList<T> items) => items[_random.Below(items.Count)];
}
