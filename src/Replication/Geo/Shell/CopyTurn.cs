using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>A standby's turn to copy a snapshot or a backlog, which fills the transport's receive buffers. A standby
/// without a turn closes its stream and waits. One that has caught up reserves each large message instead, and
/// does the same if that does not fit. So no unread stream holds up a shared connection.</summary>
internal sealed class CopyTurn(LinkedReplica replica, LinkReservation memory, LinkReservation arriving)
{
    private const int BufferedBatches = 8;

    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(5);

    private Instant? _endsAt;
    private long _refusedBytes;

    public bool WasRefused { get; private set; }

    private long Bytes => (long)BufferedBatches * replica.BatchBytes;

    /// <summary>Takes or keeps the turn. Returns false if none is free, or if it is over and others wait.</summary>
    public bool TryContinue()
    {
        if (_endsAt is { } end)
        {
            WasRefused = replica.Group.Now >= end && memory.KeepsOthersWaiting;
        }
        else
        {
            WasRefused = !memory.TryRenew(Bytes);
            _endsAt = replica.Group.Now + Duration;
        }

        return !WasRefused;
    }

    /// <summary>Reserves a message that begins to arrive, with the earlier ones that are still in memory.</summary>
    public bool TryAdmit(long bytes, long earlierBytes)
    {
        WasRefused =
            bytes > Math.Max(LinkReservation.FreeBytes, memory.Bytes) && !arriving.TryRenew(bytes + earlierBytes);
        _refusedBytes = WasRefused ? bytes : 0;
        return !WasRefused;
    }

    /// <summary>Follows a batch, given what is still in memory. Returns false if the stream must close.</summary>
    public bool TryContinueAfter(LinkMessage batch, long heldBytes)
    {
        if (batch is { IsDone: false, Payload.IsEmpty: true })
        {
            // The source waits for memory, which must not cost this side its place.
            return true;
        }

        arriving.ShrinkTo(heldBytes);
        if (batch.IsDone && (memory.Bytes == 0 || arriving.TryRenew(heldBytes)))
        {
            End();
            return true;
        }

        return TryContinue();
    }

    public Task WaitAsync(CancellationToken token)
    {
        long refused = _refusedBytes;
        Release();
        return refused > 0 ? arriving.WaitAsync(refused, token) : memory.WaitAsync(Bytes, token);
    }

    /// <summary>Gives up the turn and all memory, after the stream has closed.</summary>
    public void Release()
    {
        End();
        arriving.Dispose();
    }

    private void End()
    {
        memory.Dispose();
        (_endsAt, _refusedBytes, WasRefused) = (null, 0, false);
    }
}
