using Replication.Grpc.Following;
using Replication.Hosting;
using Replication.Invoking;
using Replication.Primitives;
using Replication.Standby;

namespace Replication.Stores;

/// <summary>Creates the injected handles of a node.</summary>
internal static class NodeHandles
{
    public static IKeyValueStore Store(ReplicationNode node, string name) => node.Route is { } route
        ? new ForwardingStore(route, LocalStore(node, name), DefaultLevelOf(node.Options, name))
        : LocalStore(node, name);

    /// <summary>Creates a store that never forwards to another cluster.</summary>
    public static IKeyValueStore LocalStore(ReplicationNode node, string name) =>
        new InvokedStore(name, new NodeInvoker<IKeyValueStore>(node, name, host => host.OpenStore(name)));

    public static IReplicatedLog Log(ReplicationNode node, string name)
    {
        NodeInvoker<IReplicatedLog> local = new(node, name, host => host.OpenLog(name)) { SubscriptionsWait = true };
        if (node.Route is not { } route)
        {
            return new InvokedLog(name, local, node.Producers);
        }

        PrimaryCaller<IReplicatedLog> caller = new(
            new GroupPrimary(route, name),
            primary => route.ClientOf(primary)?.ReplicatedLog(name) ?? node.Host.OpenLog(name));
        return new InvokedLog(name, caller, node.Producers) { WeakReads = local };
    }

    public static async Task<PartitionedStore> OpenStoreAsync(
        ReplicationNode node, string name, CancellationToken token)
    {
        ReplicaHost host = await node.GetHostAsync(token).ConfigureAwait(false);
        return await PartitionedStore.OpenAsync(
            name, host.Router.GetPartitionCountAsync(name, GroupKind.KeyValueStore, token),
            node.Route is null ? host.OpenStore : partition => Store(node, partition)).ConfigureAwait(false);
    }

    public static async Task<PartitionedLog> OpenLogAsync(ReplicationNode node, string name, CancellationToken token)
    {
        ReplicaHost host = await node.GetHostAsync(token).ConfigureAwait(false);
        return await PartitionedLog.OpenAsync(
            name, host.Router.GetPartitionCountAsync(name, GroupKind.ReplicatedLog, token),
            node.Route is null ? host.OpenLog : partition => Log(node, partition)).ConfigureAwait(false);
    }

    private static ReadConsistency DefaultLevelOf(ReplicaHostOptions options, string group) => ReadConsistency.Parse(
        (options.StoreOverrides.TryGetValue(PartitionName.StoreOf(group), out KeyValueStoreOptions? own)
            ? own
            : options.StoreDefaults).DefaultConsistency);
}
