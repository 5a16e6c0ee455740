using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Hosting;
using Replication.Tests.Catalog;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Placement;

/// <summary>Helpers for tests of placed groups on real hosts in memory.</summary>
internal static class PlacedCluster
{
    /// <summary>Starts nodes that define no group.</summary>
    public static Task<TestCluster> StartAsync(
        int nodes, Action<ReplicaHostOptions>? configure = null, Func<ITransport, ITransport>? wrap = null) =>
        TestCluster.StartAsync(
            options =>
            {
                CatalogCluster.Configure(options);
                configure?.Invoke(options);
            },
            DefineNothing, founders: InMemory(nodes), wrap: wrap);

    /// <summary>Creates a store, and waits until every running node knows it and has its replicas.</summary>
    public static async Task<StoreInfo> CreatePlacedAsync(
        this TestCluster cluster, string name, int? replicas, int? partitions = null,
        GroupKind kind = GroupKind.KeyValueStore, ReplicaHost? via = null)
    {
        StoreLayout layout = new() { Replicas = replicas, Partitions = partitions };
        StoreInfo store = await RetryAsync(async () =>
        {
            try
            {
                return await (via ?? cluster.First()).CreateStoreAsync(name, kind, layout);
            }
            catch (CatalogException late) when (late.Message.Contains("is unreachable.", StringComparison.Ordinal))
            {
                // A slow node has missed the survey.
                throw new QuorumUnavailableException(late.Message, default, default);
            }
        });
        await UntilAsync(() => cluster.Hosts.All(host => host.Placement.View is var view
            && view.FindStore(name) is { } known && known.Info.Id == store.Id
            && known.Groups.All(group => view.Placement.Find(group.Id) is { } placed
                && (!placed.Nodes.Contains(host.NodeId) || host.FindGroup(group.Name)?.Id == group.Id))));
        return store;
    }

    /// <summary>Starts a node, and adds it as a learner to the catalog and the unplaced groups.</summary>
    public static async Task<ReplicaHost> AddNodeAsync(this TestCluster cluster, int id)
    {
        ReplicaHost via = cluster.First();
        ReplicaHost added = await cluster.StartJoinerAsync(id);
        MembershipChange change = new() { Learners = [Member(id)] };
        foreach (string group in via.Groups.Where(group => !via.Placement.IsPlacedName(group)))
        {
            await RetryAsync(() => via.ChangeMembershipAsync(group, change));
        }

        await via.AddCatalogLearnerAsync(id);
        await RetryAsync(() => added.Placement.ReadAsync(default));
        return added;
    }

    public static Task AddCatalogLearnerAsync(this ReplicaHost via, int id) => RetryAsync(async () =>
    {
        await via.Placement.RequireRecordAsync([], default);
        MembershipChange change = new() { Learners = [Member(id)] };
        await via.ClusterCalls.ChangeNodeListAsync(change, default);
        return true;
    });

    /// <summary>Gets the running hosts that have a replica, in order of id.</summary>
    public static ReplicaHost[] HostsOf(this TestCluster cluster, string group) =>
        [.. cluster.Hosts.Where(host => host.FindGroup(group) is not null).OrderBy(host => host.NodeId)];

    public static int[] NodesOf(this TestCluster cluster, string group) =>
        [.. cluster.HostsOf(group).Select(host => host.NodeId.Value)];

    public static async Task<PlacedGroup> PlacementOfAsync(this TestCluster cluster, string group) =>
        (await ReadAsync(cluster)).Groups.Single(each => each.Name == group);

    /// <summary>Returns once the catalog has recorded the start of a move.</summary>
    public static Task StartMoveAsync(this TestCluster cluster, string group, int from, int to) =>
        UntilAsync(async () => (await RequestMoveAsync(cluster, group, from, to)).IsOn(new(to)));

    /// <summary>Moves a replica, and waits until the old node, if it runs, has freed it.</summary>
    public static async Task MoveAsync(this TestCluster cluster, string group, int from, int to)
    {
        await UntilAsync(async () => (await RequestMoveAsync(cluster, group, from, to)).Nodes.Contains(new(to)));
        await UntilAsync(() => !cluster.NodesOf(group).Contains(from)
            && cluster.Node(to).FindGroup(group) is { Client.Presence.IsServingVoter: true });
    }

    private static ReplicaHost First(this TestCluster cluster) => cluster.Hosts.MinBy(host => host.NodeId)!;

    private static async Task<PlacementState> ReadAsync(TestCluster cluster) =>
        (await RetryAsync(() => cluster.First().Placement.ReadAsync(default))).Placement;

    private static async Task<PlacedGroup> RequestMoveAsync(TestCluster cluster, string group, int from, int to)
    {
        PlacementState state = await ReadAsync(cluster);
        PlacedGroup placed = state.Groups.Single(each => each.Name == group);
        if (placed.Move is null && !placed.IsOn(new(to)))
        {
            PlannedMove move = new(placed.Id, new(from), new(to), MoveCause.Balance);
            StartMoves start = new(state.Decisions, [new MoveStart(move, placed.Generation)]);
            await RetryAsync(() => cluster.First().Placement.ProposeAsync(start, default));
        }

        return placed;
    }
}
