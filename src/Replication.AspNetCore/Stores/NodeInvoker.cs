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
