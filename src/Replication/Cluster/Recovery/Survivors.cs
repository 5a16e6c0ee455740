using System.Collections.Immutable;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Groups.Moving;
using Replication.Groups.Recovering;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>The inventories of the surviving nodes, combined. Immutable.</summary>
internal sealed class Survivors
{
    /// <param name="known">The catalog's changes that the inventories leave out.</param>
    /// <param name="nodes">The inventories.</param>
    /// <param name="named">The nodes that the operator has named as lost.</param>
    public Survivors(
        CatalogState known, ImmutableSortedDictionary<NodeId, NodeInventory> nodes, ImmutableSortedSet<NodeId> named)
    {
        Nodes = nodes;
        Placement = nodes.Values.Select(node => node.Placement).MaxBy(state => state.Version)!;
        Lost = named.Union(nodes.Values.SelectMany(node => node.Progress.Refused)).Union(Placement.LostNodes);
        ReplicaFacts[] replicas = [.. nodes.Values.SelectMany(node => node.Replicas)];
        Catalog = CatalogReconciler.WithHeldGroups(
            known.WithPage(known.Changes.Count, nodes.Values.Select(node => node.Changes).MaxBy(page => page.Count)!),
            replicas, Placement);
        ILookup<GroupId, ReplicaFacts> held = replicas.ToLookup(each => each.Record.Id);
        (ILookup<GroupId, NodeId> freed, ILookup<GroupId, NodeId> dormant) = (By(n => n.Freed), By(n => n.Dormant));

        // A group that no survivor runs waits for a later recovery, when its code is back.
        IEnumerable<GroupRecord> records = Listed.Where(change => !dormant.Contains(change.Group.Id))
            .Select(change => change.Group with { Founders = change.Seed ?? change.Group.Founders })
            .Concat(replicas.Where(each => each.Members.Members.Count > 0).Select(each => each.Record))
            .DistinctBy(record => record.Id).Where(record => !Catalog.Removed.Contains(record.Id));
        Groups =
        [
            .. records.OrderBy(record => record.Name, StringComparer.Ordinal).Select(record => new SurvivingGroup(
                record,
                [.. held[record.Id]],
                record.Kind == GroupKind.StateMachine && !record.IsCatalog ? [.. dormant[record.Id]]
                    : [.. nodes.Keys.Except(held[record.Id].Select(each => each.Node)).Except(freed[record.Id])])),
        ];
        CatalogGroup = Groups.FirstOrDefault(group => group.Record.IsCatalog);

        ILookup<GroupId, NodeId> By(Func<NodeInventory, IEnumerable<GroupId>> groups) => nodes
            .SelectMany(node => groups(node.Value), (node, id) => (Id: id, Node: node.Key))
            .ToLookup(each => each.Id, each => each.Node);
    }

    public ImmutableSortedDictionary<NodeId, NodeInventory> Nodes { get; }

    public ImmutableSortedSet<NodeId> Lost { get; }

    /// <summary>Gets the longest state that a survivor knows, with the groups that it has missed.</summary>
    public CatalogState Catalog { get; }

    /// <summary>Gets the newest placement that a survivor knows.</summary>
    public PlacementState Placement { get; }

    /// <summary>Gets the groups whose members the cluster manages.</summary>
    public IEnumerable<CatalogChange> Listed =>
        Catalog.Groups.Values.Concat(Catalog.Local.Values).Where(change => change.Source != GroupSource.PerNode);

    public IReadOnlyList<SurvivingGroup> Groups { get; }

    public SurvivingGroup? CatalogGroup { get; }

    /// <summary>Gets the groups that survivors keep but none runs, by id if the name is unknown.</summary>
    public IEnumerable<string> Unchecked =>
        Nodes.Values.SelectMany(node => node.Dormant).Except(Groups.Select(group => group.Id)).Select(
            id => Catalog.Local.Values.FirstOrDefault(change => change.Group.Id == id)?.Group.Name ?? $"{id}");

    public RecoveryPlan? LastPlan =>
        Nodes.Values.Select(node => node.Progress.Plan).OfType<RecoveryPlan>().MaxBy(plan => plan.Number);

    /// <summary>Gets the last plan, unless a survivor has finished it.</summary>
    public RecoveryPlan? PendingPlan =>
        LastPlan is { } plan && Nodes.Values.All(node => node.Progress.Finished < plan.Number) ? plan : null;

    public long NextNumber => 1 + Nodes.Values.Select(node => node.Progress.Number)
        .Concat(Groups.Select(group => group.Number)).Append(Placement.LastRecovery).Max();

    /// <summary>Finds a node with a replica that an unfinished recovery holds; none if there is no such node.</summary>
    public NodeId FindHolder() => Nodes.FirstOrDefault(node => node.Value.Replicas.Any(
        replica => RecoveryTerms.IsHold(replica.Term)
            && RecoveryTerms.NumberOf(replica.Term) > Math.Max(node.Value.Progress.Finished, Placement.LastRecovery)))
        .Key;

    /// <summary>Lists the nodes that may have a replica or a vote, lost or not.</summary>
    public IEnumerable<NodeId> ListNodes() =>
        Placement.Roster.Nodes.Where(node => node.Value.State != NodeState.Removed).Select(node => node.Key)
            .Concat(Placement.Groups.SelectMany(group => group.Holders))
            .Concat(Groups.SelectMany(group => group.Members.Members.Concat(group.Members.Outgoing)).Select(m => m.Id))
            .Distinct().Order();

    /// <summary>Finds a node's address, region and role.</summary>
    public RaftMember? FindMember(NodeId node) =>
        CatalogGroup?.Members.Find(node) ?? Placement.Roster.Nodes.GetValueOrDefault(node)?.Member
        ?? Groups.Select(group => group.Members.Find(node)).FirstOrDefault(member => member is not null);

    /// <summary>Gets a generation above all that a group has had; 0 if it is not placed.</summary>
    public long NextGenerationOf(SurvivingGroup group) =>
        Placement.Find(group.Id) is var placed && placed is null && !group.Record.IsPlaced ? 0
        : PlacedRecords.AfterRecovery(
            group.Replicas.Select(each => each.Record.Generation).Append(placed?.Generation ?? 0).Max());
}
