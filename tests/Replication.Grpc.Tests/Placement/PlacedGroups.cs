using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Grpc.Tests.Placement;

/// <summary>Creates and moves the placed groups of a cluster on loopback.</summary>
internal static class PlacedGroups
{
    /// <summary>Repeats a call while the cluster is not ready for it.</summary>
    public static Task RetryAsync(Func<Task> call) => Wait.RetryAsync(call, error => error is ReplicationException);

    /// <summary>Creates a store or log, and waits until every node knows it and every replica serves.</summary>
    public static async Task CreateAsync(
        this TestCluster nodes, string name, int? replicas, int? partitions = null,
        GroupKind kind = GroupKind.KeyValueStore)
    {
        StoreLayout layout = new() { Replicas = replicas, Partitions = partitions };
        await RetryAsync(() => nodes[nodes.Running.First()].CreateStoreAsync(name, kind, layout));
        foreach (string group in partitions is int count ? PartitionName.GroupsOf(name, count) : [name])
        {
            await Wait.UntilAsync(() =>
                nodes.Running.All(node => nodes[node].Router.View.FindGroup(group) is not null)
                && nodes.NodesOf(group).All(node =>
                    nodes[node].FindGroup(group)?.Gate?.Format >= GroupFormat.Upgraded));
        }
    }

    public static int[] NodesOf(this TestCluster nodes, string group) =>
    [
        .. nodes.Running.Select(node => nodes[node].Router.View.FindGroup(group)).MaxBy(view => view?.Generation)!
            .Members.Select(member => member.Id.Value),
    ];

    public static int NodeWithout(this TestCluster nodes, string group) =>
        nodes.Running.Except(nodes.NodesOf(group)).First();

    /// <summary>Moves all placed replicas off a node, and waits until it has freed them.</summary>
    public static async Task DrainAsync(this TestCluster nodes, int node)
    {
        await RetryAsync(() => nodes[node].Placement.ProposeAsync(new SetDraining(new(node), true), default));
        await Wait.UntilAsync(() => !nodes[node].Groups.Any(nodes[node].Router.IsPlaced));
    }
}
