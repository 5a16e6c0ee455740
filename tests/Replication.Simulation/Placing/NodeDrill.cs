using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Placing;

namespace Replication.Simulation.Placing;

/// <summary>After the faults, requires that the recorded node changes finish, that every unplaced group reaches its
/// intended members, and that leaders spread after a restart.</summary>
internal sealed class NodeDrill(SimulatedCluster cluster, Action<Func<string?>> until)
{
    private PlacementState State => cluster.Placement!.State;

    private Roster Roster => State.Roster;

    private SimulatedGroup[] Groups => cluster.Placement!.Roster.Groups;

    private SimulatedGroup Catalog => cluster.Groups[^1];

    private NodeId Excluded => new(cluster.Config.ExcludedNode);

    private NodeId Lost => cluster.Founders.Ids().FirstOrDefault(node => cluster.Node(node).IsLost);

    // Raft adds no witness to a single voter. The controller then asks for another node, which the next step adds.
    private bool IsWitnessWaiting => Roster.ActiveMembers().Members is var nodes
        && nodes.Count(node => node.Role == MemberRole.Voter) == 1
        && nodes.Any(node => !node.HoldsData && !MembersOf(Catalog).IsVoter(node.Id));

    public void Run()
    {
        until(() => State.Count == 0 || Roster.Groups.Count < Groups.Length ? "a group is not listed" : null);

        // Nobody repeats the requests that were made during the faults.
        Ask(Unblock, () => Lost.IsNone && !IsWitnessWaiting ? FindUnfinished() : null);
        Ask(plan => Unblock(plan) ?? AddAll(plan), () => FindUnadmitted() ?? FindUnhealed());
        Ask(
            plan => Unblock(plan) ?? AddAll(plan) ?? (PlacementCommand?)UnpinAll()
                ?? (Roster.Find(Lost)?.State is NodeState.Active or NodeState.Joining ? plan.Remove(Lost) : null),
            FindUnfinished);
        Ask(Spread, () => FindUnfinished() ?? FindCrowded());
        if (Excluded.IsNone && cluster.Violation is null)
        {
            ChangeAllGroups();
        }
    }

    /// <summary>Gives one node all the leaders that it can have, and restarts another.</summary>
    public void Restart()
    {
        if (cluster.Violation is not null)
        {
            return;
        }

        NodeId[] holders = [.. State.Groups.First().Nodes.Where(node => node != Lost)];
        foreach (PlacedGroup group in State.Groups.Where(group => group.IsOn(holders[0])))
        {
            cluster.Group(group.Id).Leader?.Process!.Controller!.TransferLeadership(group.Id, holders[0]);
        }

        cluster.RunUntil(cluster.Now + 1_000_000_000);
        cluster.Node(holders[^1]).Kill();
        cluster.Node(holders[^1]).StartAt(cluster.Now + 1_000_000);
        until(() => (
            from placed in State.Groups
            from node in placed.Nodes
            let leader = cluster.Group(placed.Id).Leader
            where leader is null || (node != Lost && Led(leader) - Led(cluster.Node(node)) >= 2)
            select $"node {leader?.Number} leads two partitions more than node {node}").FirstOrDefault());

        int Led(SimulatedNode node) => State.Groups.Count(group => cluster.Group(group.Id).Leader == node);
    }

    private static Membership MembersOf(SimulatedGroup group) => group.Oracle.Members.Committed;

    private static ChangeNodes? Spread(NodePlan plan) => plan.Spread() is { Nodes.Count: > 0 } change ? change : null;

    private void ChangeAllGroups()
    {
        RaftMember moved = Roster.ActiveMembers().Members[0] with { Address = "moved" };
        until(() =>
        {
            foreach (SimulatedGroup group in Groups.Where(group => !MembersOf(group).Members.Contains(moved)))
            {
                NodeOperator.Edit(group, present => present.Members.Select(old => old.Id == moved.Id ? moved : old));
            }

            return MembersOf(Catalog).Members.Contains(moved) && UnpinAll() is null
                ? FindUnfinished()
                : "a change to all groups has not become the node list";
        });
    }

    // Submits commands until there is none to submit and no problem is left.
    private void Ask(Func<NodePlan, PlacementCommand?> next, Func<string?> findProblem) => until(() =>
    {
        if (Catalog.Leader?.Process!.Controller is not { Agent.State.HasRecord: true } controller)
        {
            return "the catalog has no leader";
        }

        if (next(controller.Agent.Plan()) is not { } command)
        {
            return findProblem();
        }

        cluster.Placement!.Roster.Asked(command);
        controller.ProposeToCatalog([command]);
        return $"the catalog does not apply {command}";
    });

    // A draining node gets no vote. An excluded one may have got one while all groups were pinned.
    private PlacementCommand? Unblock(NodePlan plan) =>
        State.Draining.FirstOrDefault(id => Roster.Find(id)?.State != NodeState.Leaving) is { IsNone: false } node
            ? new SetDraining(node, IsDraining: false)
            : plan.Nodes.IsVoter(Excluded) ? plan.Remove(Excluded) : null;

    private Unpin? UnpinAll() =>
        Roster.Groups.Values.Where(group => group.IsPinned).Select(group => new Unpin(group.Id)).FirstOrDefault();

    private ChangeNodes? AddAll(NodePlan plan) => cluster.Founders.Members
        .Where(node => node.Id != Lost && node.Id != Excluded
            && Roster.Find(node.Id)?.State is not (NodeState.Active or NodeState.Joining))
        .Select(node => plan.Add(node, NodeId.None)).FirstOrDefault();

    private string? FindUnadmitted() => Roster.NodesIn(NodeState.Joining).Where(node => node.Id != Lost)
        .Select(node => $"node {node.Id} still joins").FirstOrDefault();

    private string? FindUnhealed() => cluster.Config is not { SelfHealing: SelfHealingMode.On, NamedRegions: 0 }
        ? null
        : Groups.Append(Catalog)
            .Where(group => MembersOf(group).IsVoter(Lost) && Roster.ActiveMembers().Ids()
                .Any(node => !MembersOf(group).IsVoter(node) && node != Excluded))
            .Select(group => $"{group.Name} has a lost voter and a spare: {MembersOf(group)}").FirstOrDefault();

    // Tries every way to give the same number of votes to the nodes whose role nobody has chosen. With a witness, a
    // better spread may cost a copy of the data.
    private string? FindCrowded()
    {
        IReadOnlyList<RaftMember> nodes = Roster.ActiveMembers().Members;
        RaftMember[] free = [.. nodes.Where(node => node.Id != Excluded && !Roster.Find(node.Id)!.IsChosen)];
        return !RosterOracle.FatalRegions(nodes).Any() || nodes.Any(node => !node.HoldsData) ? null : (
            from set in Enumerable.Range(0, 1 << free.Length)
            where int.PopCount(set) == free.VoterIds().Count()
            let better = new Membership(nodes.Except(free).Concat(free.Select((node, at) =>
                node with { Role = ((set >> at) & 1) == 1 ? MemberRole.Voter : MemberRole.Learner })))
            where !RosterOracle.FatalRegions(better.Members).Any()
            select $"{Roster.ActiveMembers()} does not survive the loss of every region, as {better} would")
            .FirstOrDefault();
    }

    private string? FindUnfinished()
    {
        // A node cannot leave while its replicas, or a pinned group, have nowhere to go.
        NodeRecord? leaving = Roster.NodesIn(NodeState.Leaving).FirstOrDefault(node =>
            State.ReplicasOn(node.Id) == 0 && !Roster.Groups.Values.Any(IsStranded));
        return FindUnadmitted()
            ?? Groups.Where(group => !HasIntendedMembers(group))
                .Select(group => $"{RosterOracle.Describe(Roster.Find(group.Id)!)} has {MembersOf(group)}")
                .FirstOrDefault()
            ?? (leaving is not null ? $"node {leaving.Id} still leaves"
            : MembersOf(Catalog).Members.Where(node => !IsPassing(node)).SequenceEqual(Roster.ActiveMembers().Members)
                ? null
            : $"the catalog has {MembersOf(Catalog)}, and the node list is {Roster.ActiveMembers()}");
    }

    // A request from the time of the faults may add the lost node after the drill has removed it.
    private bool IsPassing(RaftMember node) =>
        !node.Votes && Roster.Find(node.Id)?.State is NodeState.Leaving or NodeState.Joining;

    private static bool IsStranded(UnplacedGroup group) =>
        group.IsPinned && group.Members.Ids().Where(group.Members.MayLead).All(group.Evicted.Contains);

    private bool HasIntendedMembers(SimulatedGroup group)
    {
        (UnplacedGroup recorded, Membership members) = (Roster.Find(group.Id)!, MembersOf(group));
        return !members.IsJoint && recorded.Next is null && members.Members.SequenceEqual(recorded.Members.Members)
            && (recorded.IsPinned
                ? IsStranded(recorded) || !members.Ids().Any(recorded.Evicted.Contains)
                : members.Members.SequenceEqual(
                    Roster.ActiveMembers().Members.Where(node => node.Id != Excluded)));
    }
}
