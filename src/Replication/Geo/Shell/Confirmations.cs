using Replication.Geo.State;
using Replication.Kv;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>The GeoAcked writes on this node that wait for one link. Thread-safe.</summary>
/// <remarks>A write polls the standby at once if few others do. Otherwise it shares the next free call, so a slow or
/// recovering standby is not flooded.</remarks>
internal sealed class Confirmations(LinkedReplica replica, LinkContacts contacts, CancellationToken stop)
{
    public const int MaxCalls = 32;

    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private List<Waiter> _queued = [];
    private int _calls;

    /// <summary>Waits until the other cluster has committed a position. Returns false if that remains unknown; never
    /// throws, because the write is already committed here.</summary>
    public async ValueTask<bool> WaitAsync(Link link, StorePosition position, CancellationToken cancellationToken)
    {
        Waiter waiter = new(link, position, replica.Group.Now + replica.Environment.WriteTimeout, new());
        if (TryStartCall(waiter))
        {
            _ = RunAsync([waiter]);
        }

        using CancellationTokenRegistration canceled = cancellationToken.Register(() => Complete(waiter, false));
        return await waiter.Result.Task.ConfigureAwait(false);
    }

    private bool TryStartCall(Waiter waiter)
    {
        lock (_gate)
        {
            if (_calls == MaxCalls)
            {
                _queued.Add(waiter);
                return false;
            }

            _calls++;
            return true;
        }
    }

    // Queued writes have later deadlines than those being polled for, so they need no timer.
    private async Task RunAsync(List<Waiter> batch)
    {
        while (batch.Count > 0)
        {
            try
            {
                await PollAsync(batch).ConfigureAwait(false);
            }
            catch (Exception)
            {
                // The link is gone or the node has stopped.
                batch.ForEach(waiter => Complete(waiter, false));
            }

            lock (_gate)
            {
                (batch, _queued) = (_queued, []);
                _calls -= batch.Count == 0 ? 1 : 0;
            }
        }
    }

    private async Task PollAsync(List<Waiter> batch)
    {
        for (Settle(batch, reached: null); batch.MaxBy(waiter => waiter.Position.Revision) is { } last;)
        {
            StorePosition? reached = null;
            try
            {
                LinkMessage request = new(LinkCall.AwaitPosition, last.Link.Name) { Awaited = last.Position };
                LinkMessage reply = await contacts.CallAsync(last.Link, request, stop).ConfigureAwait(false);
                reached = reply.IsDone ? last.Position : reply.Sender?.Position.Point;
            }
            catch (LinkException error) when (error.Error == LinkError.Unavailable)
            {
                await replica.Group.DelayAsync(RetryDelay, stop).ConfigureAwait(false);
            }

            Settle(batch, reached);
        }
    }

    private void Settle(List<Waiter> batch, StorePosition? reached) => batch.RemoveAll(waiter =>
    {
        bool isConfirmed = reached is { } at && at.HistoryId == waiter.Position.HistoryId
            && at.Revision >= waiter.Position.Revision && at.Timestamp >= waiter.Position.Timestamp;
        if (isConfirmed || replica.Group.Now >= waiter.Deadline || replica.State.Role == GeoRole.Fenced)
        {
            Complete(waiter, isConfirmed);
            return true;
        }

        return waiter.Result.Task.IsCompleted;
    });

    // The caller's code must not hold up the other writes of its batch.
    private void Complete(Waiter waiter, bool isConfirmed) =>
        _ = replica.Environment.Spawn(() => Task.FromResult(waiter.Result.TrySetResult(isConfirmed)));

    private sealed record Waiter(
        Link Link, StorePosition Position, Instant Deadline, TaskCompletionSource<bool> Result);
}
