using Replication.Hosting;
using Replication.Invoking;
using Replication.Primitives;

namespace Replication.Stores;

/// <summary>Lets a store or a log be injected before its node has started, or has created it.</summary>
internal sealed class NodeInvoker<THandle>(ReplicationNode node, string group, Func<ReplicaHost, THandle> open)
    : DirectInvoker<THandle>(() => open(node.Host))
{
    private readonly ReplicationNode _node = node;
    private readonly Task _created = node.Creations.GetValueOrDefault(PartitionName.StoreOf(group), Task.CompletedTask);

    public override Func<THandle>? Direct => _node.IsStarted && _created.IsCompleted ? base.Direct : null;

    /// <summary>Gets whether a subscription waits for the start without a time limit.</summary>
    public bool SubscriptionsWait { get; init; }

    protected override async Task WaitForHandleAsync(bool isPatient, CancellationToken token)
    {
        bool hasNoLimit = isPatient && SubscriptionsWait;
        await (_node.IsStarted || hasNoLimit ? _node.WaitForStartAsync(token) : _node.GetHostAsync(token).AsTask())
            .ConfigureAwait(false);

        // If it is still missing, the call says so.
        await _created.WaitAsync(hasNoLimit ? Timeout.InfiniteTimeSpan : _node.Options.ReadTimeout, token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
    }
}
