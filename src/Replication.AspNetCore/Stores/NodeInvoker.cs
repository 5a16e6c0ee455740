using System.Runtime.CompilerServices;
using Replication.Hosting;
using Replication.Invoking;
using Replication.Primitives;

namespace Replication.Stores;

/// <summary>Lets a store or a log be injected before its node has started, or has created it.</summary>
internal sealed class NodeInvoker<THandle>(ReplicationNode node, string group, Func<ReplicaHost, THandle> open)
    : Invoker<THandle>
    where THandle : class
{
    private readonly Task _created = node.Creations.GetValueOrDefault(PartitionName.StoreOf(group), Task.CompletedTask);

    public override THandle? Direct => node.IsStarted && _created.IsCompleted ? open(node.Host) : null;

    /// <summary>Gets whether a subscription waits for the start without a time limit.</summary>
    public bool SubscriptionsWait { get; init; }

    public override ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token) =>
        Direct is { } handle ? call(handle, token) : CallLaterAsync(call, token);

    public override IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits, CancellationToken token) =>
        Direct is { } handle ? open(handle, token) : StreamLaterAsync(open, waits, token);

    private async ValueTask<T> CallLaterAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token) =>
        await call(await WaitAsync(isPatient: false, token).ConfigureAwait(false), token).ConfigureAwait(false);

    private async IAsyncEnumerable<T> StreamLaterAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> stream, bool waits,
        [EnumeratorCancellation] CancellationToken token)
    {
        THandle handle = await WaitAsync(waits, token).ConfigureAwait(false);
        await foreach (T item in stream(handle, token).ConfigureAwait(false))
        {
            yield return item;
        }
    }

    private async Task<THandle> WaitAsync(bool isPatient, CancellationToken token)
    {
        bool hasNoLimit = isPatient && SubscriptionsWait;
        await (node.IsStarted || hasNoLimit ? node.WaitForStartAsync(token) : node.GetHostAsync(token).AsTask())
            .ConfigureAwait(false);

        // If it is still missing, the call says so.
        await _created.WaitAsync(hasNoLimit ? Timeout.InfiniteTimeSpan : node.Options.ReadTimeout, token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        return open(node.Host);
    }
}
