using Replication.Hosting;
using Replication.Invoking;

namespace Replication.Stores;

/// <summary>Lets a store or a log be injected before its node has started.</summary>
internal sealed class NodeInvoker<THandle>(ReplicationNode node, Func<ReplicaHost, THandle> open)
    : DirectInvoker<THandle>(() => open(node.Host))
{
    private readonly ReplicationNode _node = node;

    public override Func<THandle>? Direct => _node.IsStarted ? base.Direct : null;

    /// <summary>Gets whether a subscription waits for the start without a time limit.</summary>
    public bool SubscriptionsWait { get; init; }

    protected override Task WaitForHandleAsync(bool isPatient, CancellationToken token) =>
        _node.IsStarted || (isPatient && SubscriptionsWait)
            ? _node.WaitForStartAsync(token)
            : _node.GetHostAsync(token).AsTask();
}

/// <summary>Creates the injected handles of a node.</summary>
internal static class NodeInvoker
{
    public static IKeyValueStore Store(ReplicationNode node, string name) =>
        new InvokedStore(name, new NodeInvoker<IKeyValueStore>(node, host => host.OpenStore(name)));

    public static IReplicatedLog Log(ReplicationNode node, string name) => new InvokedLog(
        name, new NodeInvoker<IReplicatedLog>(node, host => host.OpenLog(name)) { SubscriptionsWait = true },
        node.Producers);
}
