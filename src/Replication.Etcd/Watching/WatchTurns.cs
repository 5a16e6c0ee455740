using System.Diagnostics.CodeAnalysis;
using Replication.Groups.Resources;

namespace Replication.Etcd.Watching;

/// <summary>Makes the watch streams of a port take turns, because one write can wake them all. Thread-safe.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A semaphore without a wait handle needs no disposal.")]
internal sealed class WatchTurns
{
    // Other calls wait behind this many streams at most, and streams cannot fill the node's queue.
    private const int MaxQueued = 8;

    private readonly SemaphoreSlim _small = new(MaxQueued);
    private readonly SemaphoreSlim _large = new(MaxQueued);

    /// <summary>Releases a reservation, and waits until it has a new size.</summary>
    public async Task WaitAsync(MemoryReservation reservation, long bytes, CancellationToken cancellationToken)
    {
        reservation.Force(0);
        SemaphoreSlim turns = bytes <= RequestMemory.SmallBytes ? _small : _large;
        await turns.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await reservation.ResizeAsync(bytes, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            turns.Release();
        }
    }
}
