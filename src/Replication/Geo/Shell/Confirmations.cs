using Replication.Geo.State;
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
        Instant deadline = replica.Group.Now + replica.Environment.WriteTimeout;
        if (await SegmentsOfAsync(position, cancellationToken).ConfigureAwait(false) is not { } segments)
        {
            return false;
        }

        Waiter waiter = new(link, position, segments, deadline, new());
        if (TryStartCall(waiter))
        {
            _ = RunAsync([waiter]);
        }

        using CancellationTokenRegistration canceled = cancellationToken.Register(() => Complete(waiter.Result, false));
        return await waiter.Result.Task.ConfigureAwait(false);
    }

    // After a rollback, the standby may have other writes at the same revisions. Returns null if this node cannot tell
    // the write's identity, as when a failback has replaced it already.
    private async ValueTask<HistorySegment[]?> SegmentsOfAsync(StorePosition position, CancellationToken token)
    {
        try
        {
            TimeSpan limit = replica.Environment.WriteTimeout;
            return await replica.WaitAsync(() => replica.Head?.Revision >= position.Revision, limit, token)
                .ConfigureAwait(false) && replica.Head is { } head
                && head.HistoryId == position.HistoryId && head.Geo.Role is GeoRole.Primary or GeoRole.Draining
                    ? head.Segments
                    : null;
        }
        catch (Exception)
        {
            // The wait was canceled, or the node has stopped.
            return null;
        }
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
                batch.ForEach(waiter => Complete(waiter.Result, false));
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
                reached = await PollAsync(last).ConfigureAwait(false);
            }
            catch (LinkException error) when (error.Error == LinkError.Unavailable
                || (error.Error == LinkError.NotFound && last.Link.IsManaged))
            {
                // A standby cluster gets a new store a moment after the primary.
                await replica.Group.DelayAsync(RetryDelay, stop).ConfigureAwait(false);
            }

            Settle(batch, reached);
        }
    }

    // Returns a position of this history that the standby has committed; null if none is known.
    private async Task<StorePosition?> PollAsync(Waiter last)
    {
        (long revision, HistorySegment[] segments) = (last.Position.Revision, last.Segments);
        LinkMessage request = new(LinkCall.AwaitPosition, last.Link.Name)
        {
            Awaited = last.Position,
            AwaitedSegment = HistorySegments.IdAt(segments, revision),
        };
        LinkMessage reply = await contacts.CallAsync(last.Link, request, stop).ConfigureAwait(false);
        return reply.IsDone ? last.Position
            : reply.Sender?.Position is { } at
                && HistorySegments.Agrees(segments, Math.Min(at.Revision, revision), at.SegmentId) ? at.Point
            : null;
    }

    private void Settle(List<Waiter> batch, StorePosition? reached) => batch.RemoveAll(waiter =>
    {
        bool isConfirmed = reached is { } at && at.HistoryId == waiter.Position.HistoryId
            && at.Revision >= waiter.Position.Revision && at.Timestamp >= waiter.Position.Timestamp;
        if (isConfirmed || replica.Group.Now >= waiter.Deadline || replica.State.Role == GeoRole.Fenced)
        {
            Complete(waiter.Result, isConfirmed);
            return true;
        }

        return waiter.Result.Task.IsCompleted;
    });

    // The caller's code must not hold up the other writes of its batch.
    private void Complete(TaskCompletionSource<bool> write, bool result) =>
        _ = replica.Environment.Spawn(() => Task.FromResult(write.TrySetResult(result)));

    private sealed record Waiter(
        Link Link, StorePosition Position, HistorySegment[] Segments, Instant Deadline,
        TaskCompletionSource<bool> Result);
}
