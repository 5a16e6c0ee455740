using System.Collections.Concurrent;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Raft;

namespace Replication.Cluster.Placement.Shell;

/// <summary>What a node knows of the cluster's nodes and stores at one moment. It may be stale. Thread-safe.</summary>
internal sealed class ClusterView(CatalogState catalog, PlacementState placement, Membership nodes)
{
    private readonly ConcurrentDictionary<string, GroupView> _groups = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, StoreView> _stores = new(StringComparer.Ordinal);

    public CatalogState Catalog => catalog;

    public PlacementState Placement => placement;

    /// <summary>Gets the members of the catalog's group.</summary>
    public Membership Nodes => nodes;

    public bool HasCatalog => nodes.Members.Count > 0;

    /// <summary>Gets the catalog's stores and logs, placed or not, in order of name.</summary>
    public IReadOnlyCollection<StoreView> Stores =>
        field ??= [.. StoreListing.Of(catalog).Select(store => FindStore(store.Name)).OfType<StoreView>()];

    /// <summary>Finds a store or log by its whole name.</summary>
    public StoreView? FindStore(string name) =>
        _stores.TryGetValue(name, out StoreView? known) ? known
        : catalog.GroupsOf(name) is [var first, ..] groups
            ? _stores[name] = new StoreView(StoreListing.InfoOf(first), [.. groups.Select(ViewOf)])
        : null;

    /// <summary>Finds a partition, or the group of a store that is not partitioned.</summary>
    public GroupView? FindGroup(string group) =>
        _groups.TryGetValue(group, out GroupView? known) ? known
        : catalog.Groups.TryGetValue(group, out CatalogChange? creation) ? _groups[group] = ViewOf(creation)
        : null;

    /// <summary>Says what to do about a group that <see cref="GroupView.IsLost"/>.</summary>
    public static string DescribeLoss(string group) =>
        $"A recovery lost '{group}', which has no replica. Run 'replication recover' with --fill or --empty.";

    private GroupView ViewOf(CatalogChange creation)
    {
        (GroupId id, string name, GroupKind? kind) = creation.Group;
        if (creation.Replicas == 0)
        {
            return new GroupView(name, id, kind!.Value, IsPlaced: false, Generation: 0, nodes.Members);
        }

        // Names and placement reach a node separately.
        Membership founders = creation.Group.Founders ?? nodes;
        if (placement.Find(id) is not { } placed)
        {
            return new GroupView(name, id, kind!.Value, IsPlaced: true, PlacedGroup.FirstGeneration, founders.Members);
        }

        IEnumerable<RaftMember> members = placed.Holders.Select(node => nodes.Find(node) ?? founders.Find(node))
            .OfType<RaftMember>()
            .Select(each => each with { Role = each.Id == placed.Move?.To ? MemberRole.Learner : MemberRole.Voter });
        return new GroupView(name, id, kind!.Value, IsPlaced: true, placed.Generation, [.. members])
        {
            IsLost = placed.Nodes.Count == 0,
        };
    }
}

/// <summary>A store or log, with its groups in the order of their partitions.</summary>
internal sealed record StoreView(StoreInfo Info, IReadOnlyList<GroupView> Groups);

/// <summary>A group of the catalog. The target of a move is its last member, a learner.</summary>
internal sealed record GroupView(
    string Name, GroupId Id, GroupKind Kind, bool IsPlaced, long Generation, IReadOnlyList<RaftMember> Members)
{
    /// <summary>Gets whether a quorum recovery has left it without any replica.</summary>
    public bool IsLost { get; init; }
}
