using Replication.Raft.Primitives;

namespace Replication.Kv.Shell;

/// <summary>Bounds this replica's staleness without synchronized clocks. Thread-safe.</summary>
/// <remarks>A ReadIndex probe sent at local time s proves, once it completes, that the published state has every write
/// acknowledged before s. Probes are sent only for reads with a bound, so an idle group stays idle.</remarks>
internal sealed class Freshness(LocalReplica replica)
{
    private const long Unknown = long.MinValue;

    private long _provenAt = Unknown;
    private bool _isRefreshing;

    /// <summary>Gets the bound for a state captured after this call, allowing for a slow clock.</summary>
    public TimeSpan? Staleness => !replica.IsPrimary ? replica.Links!.Staleness
        : Volatile.Read(ref _provenAt) is not Unknown and long at
        ? (replica.Group.Now - new Instant(at)) / (1 - replica.Environment.ClockDrift)
        : null;

    /// <summary>Gets the staleness if it is within a bound, and renews the proof before it runs out.</summary>
    public TimeSpan? Within(TimeSpan bound)
    {
        if (Staleness is not { } staleness || staleness > bound)
        {
            return null;
        }

        if (staleness.Ticks > bound.Ticks / 2 && !Interlocked.Exchange(ref _isRefreshing, true))
        {
            _ = RefreshAsync();
        }

        return staleness;
    }

    public async ValueTask ProveAsync(CancellationToken cancellationToken)
    {
        long sentAt = replica.Group.Now.Nanoseconds;
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);

        // A race can only keep an older proof, which is still true.
        Volatile.Write(ref _provenAt, Math.Max(sentAt, Volatile.Read(ref _provenAt)));
    }

    // The group ends the probe when it times out or stops.
    private async Task RefreshAsync()
    {
        try
        {
            await ProveAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            // The first read beyond the bound reports the failure.
        }
        finally
        {
            Volatile.Write(ref _isRefreshing, false);
        }
    }
}
