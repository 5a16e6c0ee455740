using Replication.Groups.Resources;
using Replication.Kv.Shell;

namespace Replication.Etcd.Calls;

/// <summary>The memory of one unary response. For one thread at a time.</summary>
/// <remarks>A read learns its size while it runs. If that is not free, it drops what it has, waits, and starts again.
/// </remarks>
internal sealed class ResponseMemory(EtcdStore store, EtcdCall call) : IDisposable
{
    private readonly MemoryReservation _reservation =
        new(store.Memory) { MaxBytes = call.IsSentInParts ? store.MaxListBytes : store.Memory.LimitBytes };

    private bool _isKept;

    /// <summary>Gets the cost of the last size that was not granted.</summary>
    public long WantedBytes { get; private set; }

    /// <summary>Holds at least the cost of a size, unless that would have to wait.</summary>
    public bool TryHold(ResultSize size)
    {
        long cost = call.CostOf(size);
        bool isHeld = cost <= _reservation.Bytes || _reservation.TryResize(cost);
        WantedBytes = isHeld ? WantedBytes : cost;
        return isHeld;
    }

    /// <summary>Waits within the call's deadline for at least one cost, and for as much of another as can fit.
    /// </summary>
    /// <exception cref="RequestMemoryException">The queue is full, or the first cost can never fit.</exception>
    public ValueTask WaitAsync(long minBytes, long likelyBytes) => _reservation.ResizeAsync(
        Math.Max(minBytes, Math.Min(likelyBytes, _reservation.MaxBytes)),
        call.Grpc?.CancellationToken ?? call.Response!.HttpContext.RequestAborted);

    /// <summary>Holds the cost of the finished response until it has been sent.</summary>
    public void KeepUntilSent(ResultSize size)
    {
        _reservation.Force(call.CostOf(size));
        if (_reservation.Bytes > RequestMemory.FreeBytes)
        {
            call.Response!.RegisterForDispose(_reservation);
            _isKept = true;
        }
    }

    public void Dispose()
    {
        if (!_isKept)
        {
            _reservation.Dispose();
        }
    }
}
