using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Groups.Recovering;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>Makes a stale catalog agree with what the survivors know and hold.</summary>
internal static class CatalogReconciler
{
    // The lost nodes may have sent later versions, which a survivor has yet to read.
    private const long VersionGap = 1L << 32;
    private const int DefaultReplicas = 3;

    // The founders of a group whose real ones no survivor knows. No node may found it again.
    private static readonly Membership NoFounder = new([new RaftMember(new NodeId(int.MaxValue))]);

    /// <summary>Adds the groups of the catalog that a survivor holds, but whose creation none remembers. Nodes
    /// report their declared groups by themselves.</summary>
    public static CatalogState WithHeldGroups(CatalogState state, ReplicaFacts[] replicas, PlacementState placement)
    {
        ILookup<string, GroupRecord> held = replicas.Select(each => each.Record)
            .Where(record => record.IsFromCatalog && !state.Removed.Contains(record.Id) && !state.WasRenamed(record.Id))
            .ToLookup(record => record.Name, StringComparer.Ordinal);

        // A founder that creates its replica after the recovery cannot learn the members from the log.
        ILookup<GroupId, Membership> founders = replicas.Where(each => each.Is(ReplicaTraits.HasFounders))
            .ToLookup(each => each.Record.Id, each => each.Members);
        foreach (GroupRecord found in held.Select(same => same.First()))
        {
            if (state.Groups.ContainsKey(found.Name) || state.GroupsOf(found.OptionsName).Length > 0)
            {
                continue;
            }

            // The store's other partitions must exist too, even if nothing is left of them.
            string[] names = found.Partition is { Count: > 0 } partition
                ? PartitionName.GroupsOf(partition.Store, partition.Count)
                : [found.Name];
            int count = !found.IsPlaced ? 0 : placement.Find(found.Id)?.Replicas ?? DefaultReplicas;
            foreach (string name in names)
            {
                GroupId id = held[name].FirstOrDefault()?.Id ?? GroupId.FromName($"{name} {found.Id}");
                GroupRecord record = new(id, name, found.Kind)
                {
                    Founders = founders[id].FirstOrDefault(NoFounder),
                    Epoch = found.Epoch,
                    IsFromCatalog = true,
                    IsPlaced = found.IsPlaced,
                    Origin = found.Origin,
                };
                state = state.With(new(record, IdentityContent.UnknownIncarnation) { Replicas = count });
            }
        }

        // The catalog may also have missed that a store was placed.
        foreach (GroupRecord found in replicas.Select(each => each.Record))
        {
            if (state.Find(found.Name) is { Replicas: 0 } listed && listed.Group.Id == found.Id
                && (placement.Find(found.Id)?.Replicas ?? (found.IsPlaced ? DefaultReplicas : 0)) is > 0 and int count)
            {
                state = state.With(ReplicaUpdate.Of(found, count, NoFounder));
            }
        }

        return state;
    }

    /// <summary>Encodes the first command of a recovered catalog. The result extends every state that a survivor knows,
    /// so the longest and the highest still win.</summary>
    public static byte[] CommandOf(Survivors survivors, NodeId source)
    {
        int from = survivors.Nodes[source].AppliedChanges;
        byte[] adoption = PlacementCodec.WriteCommands([new AdoptKnownState(from, Reconcile(survivors))]);
        return
        [
            .. CommandEnvelope.Plain,
            .. CatalogCodec.WriteChanges([.. survivors.Catalog.Changes.Skip(from)], adoption),
        ];
    }

    private static PlacementState Reconcile(Survivors survivors)
    {
        // Names and placement reach a node separately, so either may be the newer.
        Dictionary<GroupId, CatalogChange> listed = survivors.Listed.ToDictionary(c => c.Group.Id);
        PlacementState state = survivors.Placement.Groups.Where(group => !listed.ContainsKey(group.Id))
            .Aggregate(survivors.Placement, (next, group) => next.Remove(group.Id));
        state = listed.Values.Aggregate(state, (next, entry) => next.Rename(entry.Group.Id, entry.Group.Name));
        Roster roster = state.Roster.Groups.Values.Where(group => !listed.ContainsKey(group.Id))
            .Aggregate(state.Roster, (next, group) => next.Remove(group.Id));
        foreach (SurvivingGroup group in survivors.Groups.Where(group => listed.ContainsKey(group.Id)))
        {
            if (survivors.NextGenerationOf(group) is > 0 and long generation)
            {
                IEnumerable<NodeId> founders = (group.Record.Founders ?? NoFounder).Ids().Except(NoFounder.Ids());
                PlacedGroup placed = state.Find(group.Id) ?? new(
                    group.Id, group.Record.Name, Math.Max(1, listed[group.Id].Replicas),
                    [.. founders.Union(group.Replicas.Select(replica => replica.Node))]);
                (state, roster) = (state.Add(WithHolders(placed, group, generation)), roster.Remove(group.Id));
            }
            else if (!roster.Groups.ContainsKey(group.Id.Value))
            {
                roster = roster.Add(new UnplacedGroup(group.Id, group.Record.Name, IsPinned: false));
            }
        }

        foreach (NodeId node in survivors.Nodes.Keys.Except(roster.Nodes.Keys))
        {
            if (survivors.FindMember(node) is { } member)
            {
                roster = roster with { Nodes = roster.Nodes.Add(node, new NodeRecord(member, NodeState.Active)) };
            }
        }

        return state with { Roster = roster, Version = state.Version + VersionGap, Decisions = state.Decisions + 1 };
    }

    // Lists every node that has a replica or a vote, until the group's leader has reported its real members.
    private static PlacedGroup WithHolders(PlacedGroup placed, SurvivingGroup group, long generation) =>
        placed.Nodes.Count == 0 || group.Members.Members.Count == 0 ? placed : placed with
        {
            Generation = generation,
            Nodes =
            [
                .. group.Members.Members.Concat(group.Members.Outgoing).Where(member => member.Votes)
                    .Select(member => member.Id).Union(group.Replicas.Select(replica => replica.Node)).Order(),
            ],
            Move =
                new ReplicaMove(NodeId.None, NodeId.None, placed.IsBeingPlaced ? MoveCause.Placing : MoveCause.Balance),
        };
}
