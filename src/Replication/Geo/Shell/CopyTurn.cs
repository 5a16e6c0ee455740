using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>A standby's turn to copy a snapshot or a backlog, which fills the transport's receive buffers. A standby
/// without a turn closes its stream and waits. One that has caught up needs none.</summary>
internal sealed class CopyTurn(LinkedReplica replica, LinkReservation memory)
{
    private const int BufferedBatches = 8;

    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(5);

    private Instant? _endsAt;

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

    public Task WaitAsync(CancellationToken token)
    {
        End();
        return memory.WaitAsync(Bytes, token);
    }

    public void End()
    {
        memory.Dispose();
        (_endsAt, WasRefused) = (null, false);
    }
}
