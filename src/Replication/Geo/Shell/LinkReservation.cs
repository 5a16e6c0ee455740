using System.Runtime.CompilerServices;
using Replication.Geo.State;
using Replication.Groups.Resources;

namespace Replication.Geo.Shell;

/// <summary>What one stream holds of a <see cref="LinkBudget"/>. For one thread at a time.</summary>
internal sealed class LinkReservation(MemoryLane cluster, MemoryLane total) : IDisposable
{
    /// <summary>A reservation up to this size never waits. It is part of the cost of a group.</summary>
    public const int FreeBytes = 16 << 10;

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    private long _bytes;
    private bool _hasTurn;

    public long Bytes => _bytes;

    public bool KeepsOthersWaiting => _bytes > 0 && cluster.Waiting + total.Waiting > 0;

    /// <summary>Gets the memory for sending a message, of which the transport encodes a second copy.</summary>
    public static long CostOf(LinkMessage message) => 2L * message.Payload.Length;

    /// <summary>Releases what it holds, and takes a new size unless that does not fit or others wait. The first call
    /// after a wait always succeeds, because the need may have grown meanwhile.</summary>
    public bool TryRenew(long bytes)
    {
        bytes = Counted(bytes);
        if (_hasTurn || bytes == 0)
        {
            Set(bytes);
            return true;
        }

        Set(0);
        if (!cluster.TryGrow(0, bytes))
        {
            return false;
        }

        if (!total.TryGrow(0, bytes))
        {
            cluster.Add(-bytes);
            return false;
        }

        _bytes = bytes;
        return true;
    }

    /// <summary>Releases what it holds, and waits for a new size in order of arrival.</summary>
    public async Task WaitAsync(long bytes, CancellationToken token)
    {
        if (!TryRenew(bytes))
        {
            bytes = Counted(bytes);
            await cluster.TakeAsync(bytes, token).ConfigureAwait(false);
            try
            {
                await total.TakeAsync(bytes, token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                cluster.Add(-bytes);
                throw;
            }

            _bytes = bytes;
        }

        _hasTurn = true;
    }

    /// <summary>Waits, and repeats a message meanwhile so that the receiver keeps the stream open. The first one also
    /// replaces the previous batch in the enumerators between here and the transport.</summary>
    public async IAsyncEnumerable<LinkMessage> WaitWithHeartbeatsAsync(
        long bytes, LinkMessage heartbeat, LinkedReplica replica, [EnumeratorCancellation] CancellationToken token)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(token);
        Task granted = WaitAsync(bytes, end.Token);
        try
        {
            while (!granted.IsCompleted)
            {
                yield return heartbeat;
                await replica.Group.WaitAsync(granted, HeartbeatInterval, token).ConfigureAwait(false);
            }

            await granted.ConfigureAwait(false);
            await replica.Group.LeaveStepAsync();
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false);
            await granted.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public void ShrinkTo(long bytes) => Set(Math.Min(_bytes, Counted(bytes)));

    public void Dispose() => Set(0);

    // A huge revision must not wait until every other link is idle.
    private long Counted(long bytes) => bytes <= FreeBytes ? 0 : Math.Min(bytes, cluster.LimitBytes);

    private void Set(long bytes)
    {
        if (bytes != _bytes)
        {
            total.Add(bytes - _bytes);
            cluster.Add(bytes - _bytes);
        }

        (_bytes, _hasTurn) = (bytes, false);
    }
}
