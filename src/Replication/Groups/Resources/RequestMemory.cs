namespace Replication.Groups.Resources;

/// <summary>A node's budget for requests, responses and streams. Thread-safe.</summary>
/// <remarks>The budget is divided into lanes. A call takes them in one order: its request, its response, and then the
/// same two on a node that it is forwarded to. It never waits in a lane in which it holds memory, so waits cannot form
/// a cycle.</remarks>
internal sealed class RequestMemory
{
    /// <summary>A reservation up to this size never waits. <see cref="Calls"/> bounds how many there are.</summary>
    public const int FreeBytes = 8 << 10;

    /// <summary>A reservation up to this size never waits behind a larger one.</summary>
    public const int SmallBytes = 128 << 10;

    /// <summary>The smallest budget of a node, which holds the largest request.</summary>
    public const int MinLimitBytes = 32 << 20;

    // A small and a large lane for each use.
    private readonly MemoryLane[] _lanes;

    public RequestMemory(long limitBytes)
    {
        LimitBytes = limitBytes;
        long part = limitBytes / 64;
        int maxWaiters = (int)Math.Clamp(limitBytes / 4096, 16, 1 << 20);
        _lanes = [.. Enum.GetValues<MemoryUse>().Select(PartsOf).SelectMany(parts =>
            new MemoryLane[] { new(parts.Small * part, maxWaiters), new(parts.Large * part, maxWaiters) })];
        Calls = new(limitBytes / 3);
        RenewalStreams = new(Calls.LimitBytes / 16);
        WatchQueues = new(Calls.LimitBytes / 4);
    }

    public static RequestMemory Unlimited => new(long.MaxValue / 4);

    /// <summary>Gets the total of all lanes, which is by default the most that one reservation can have.</summary>
    public long LimitBytes { get; }

    /// <summary>Gets the separate allowance for the fixed cost of open calls, streams and watches.</summary>
    public CallAllowance Calls { get; }

    /// <summary>Gets how much of <see cref="Calls"/> the streams of lease renewals may take beyond the share of all
    /// streams. They may stay for ever, so this is less than what that share leaves to ordinary calls.</summary>
    public CallAllowance RenewalStreams { get; }

    /// <summary>Gets how much of <see cref="Calls"/> watches may take to remember undelivered changes.</summary>
    public CallAllowance WatchQueues { get; }

    public long UsedBytes => _lanes.Sum(lane => lane.UsedBytes);

    public int Waiting => _lanes.Sum(lane => lane.Waiting);

    /// <summary>Gets how many calls were refused since the start.</summary>
    public long Refusals => Calls.Refusals + _lanes.Sum(lane => lane.Refusals);

    /// <summary>Gets whether a reservation is waiting.</summary>
    public bool IsContended => Waiting > 0;

    /// <summary>Reserves memory for a response, or returns null if that would have to wait.</summary>
    public MemoryReservation? TryReserve(long bytes)
    {
        MemoryReservation reservation = new(this);
        return reservation.TryResize(bytes) ? reservation : null;
    }

    /// <summary>Waits for memory for a response. The caller must hold no other such reservation.</summary>
    /// <exception cref="RequestMemoryException">The queue is full, or the size can never fit.</exception>
    public async ValueTask<MemoryReservation> ReserveAsync(long bytes, CancellationToken cancellationToken)
    {
        MemoryReservation reservation = new(this);
        await reservation.ResizeAsync(bytes, cancellationToken).ConfigureAwait(false);
        return reservation;
    }

    /// <summary>Gets the lane of a reservation; null if it is free.</summary>
    public MemoryLane? LaneOf(MemoryUse use, long bytes) =>
        bytes <= FreeBytes ? null : _lanes[(2 * (int)use) + (bytes <= SmallBytes ? 0 : 1)];

    // In 64ths of the limit.
    private static (int Small, int Large) PartsOf(MemoryUse use) => use switch
    {
        MemoryUse.Response => (3, 20),
        MemoryUse.Request => (3, 14),
        MemoryUse.Receiving => (2, 8),
        MemoryUse.StreamMessage => (1, 3),
        _ => (1, 4),
    };
}
