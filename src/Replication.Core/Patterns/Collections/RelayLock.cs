using Replication.Patterns.Coordination;

namespace Replication.Patterns.Collections;

/// <summary>The lock that lets one instance at a time relay an outbox. Not thread-safe.</summary>
/// <remarks>Its lease is short, so that a dead holder is replaced within 5 s. A store that is too slow to renew such a
/// lease must not stop the events, so an instance that loses several in a row takes a long one for a minute.</remarks>
internal sealed class RelayLock(IKeyValueStore store, string log)
{
    private const int MaxShortLeases = 3;

    private static readonly TimeSpan ShortTtl = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LongTtl = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan LongTurn = TimeSpan.FromMinutes(1);

    // A lease that lasted this long was not lost because it was short.
    private static readonly TimeSpan StableTime = TimeSpan.FromSeconds(30);

    private long _requestedAt;
    private int _leases;

    /// <summary>Gets the name of the lock, which instances of earlier releases use too.</summary>
    public static string NameOf(string log) => $"job:outbox:{log}";

    /// <summary>Gets after how long a holder competes again, to return to a short lease.</summary>
    public static TimeSpan MaxTurnOf(LockHandle held) =>
        held.Lease.Ttl > ShortTtl ? LongTurn : Timeout.InfiniteTimeSpan;

    public async Task<LockHandle> AcquireAsync(CancellationToken stop) => (await LockRequest
        .RunAsync(LockQueue.OfLock(store, NameOf(log)), [], NextTtl, Timeout.InfiniteTimeSpan, stop)
        .ConfigureAwait(false))!;

    private TimeSpan NextTtl()
    {
        _leases = _leases > 0 && TimeProvider.System.GetElapsedTime(_requestedAt) < StableTime ? _leases + 1 : 1;
        _requestedAt = TimeProvider.System.GetTimestamp();
        return _leases > MaxShortLeases ? LongTtl : ShortTtl;
    }
}
