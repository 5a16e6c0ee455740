using Replication.Groups.Resources;

namespace Replication.Etcd.Json;

/// <summary>The memory of a JSON request that is too large to be free. A client that stops sending it while other calls
/// wait for memory loses its share.</summary>
internal sealed class JsonRequestMemory : IAsyncDisposable
{
    private const int MinProgressBytes = 64 << 10;

    // A request reserves five times its length, so it arrives within five intervals.
    private const int ReservedPerProgressByte = 25;

    private static readonly TimeSpan StallLimit = TimeSpan.FromSeconds(2);

    private readonly RequestMemory _memory;
    private readonly MemoryReservation _reservation;
    private readonly CancellationTokenSource _ended;
    private readonly ITimer _stallCheck;
    private long _nextGoal;

    public JsonRequestMemory(RequestMemory memory, TimeProvider time, CancellationToken cancellationToken)
    {
        (_memory, _reservation) = (memory, new(memory, MemoryUse.Request));
        _ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        _stallCheck = time.CreateTimer(_ => EndIfContended(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Gets a token that fires when the call is canceled or its client has stalled.</summary>
    public CancellationToken Token => _ended.Token;

    /// <summary>Holds a cost. If it must wait, it asks for the likely final one, and queues the bytes it has.</summary>
    /// <exception cref="RequestMemoryException">The queue is full, or the cost can never fit.</exception>
    public async ValueTask HoldAsync(long cost, long likelyCost, long queuedBytes)
    {
        if (cost <= _reservation.Bytes || _reservation.TryResize(cost))
        {
            return;
        }

        using MemoryReservation queued = new(_memory, MemoryUse.Receiving);
        if (!queued.TryResize(queuedBytes))
        {
            throw queued.Refuse(cost);
        }

        StopExpecting();
        await _reservation.ResizeAsync(Math.Max(cost, Math.Min(likelyCost, _memory.LimitBytes)), Token)
            .ConfigureAwait(false);
    }

    /// <summary>Notes that the client must send more than it has so far.</summary>
    public void ExpectMore(int receivedBytes)
    {
        if (receivedBytes >= _nextGoal)
        {
            _nextGoal = receivedBytes + Math.Max(MinProgressBytes, _reservation.Bytes / ReservedPerProgressByte);
            _stallCheck.Change(StallLimit, StallLimit);
        }
    }

    /// <summary>Keeps only the cost of the parsed request.</summary>
    public void Shrink(long cost)
    {
        StopExpecting();
        _reservation.Force(cost);
    }

    public async ValueTask DisposeAsync()
    {
        _reservation.Dispose();
        await _stallCheck.DisposeAsync().ConfigureAwait(false);
        _ended.Dispose();
    }

    private void StopExpecting()
    {
        _nextGoal = 0;
        _stallCheck.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    private void EndIfContended()
    {
        if (_memory.IsContended)
        {
            _ended.Cancel();
        }
    }
}
