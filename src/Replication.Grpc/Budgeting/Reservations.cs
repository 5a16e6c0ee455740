using Grpc.Core;
using Replication.Groups.Resources;

namespace Replication.Grpc.Budgeting;

/// <summary>Waits for memory on behalf of gRPC calls.</summary>
internal static class Reservations
{
    // A refusal must arrive before the deadline, which would leave the outcome unknown to the caller.
    private const double DeadlineShare = 0.8;

    /// <summary>Waits as <see cref="MemoryReservation.ResizeAsync"/> does, within the time that a call has left.
    /// </summary>
    /// <exception cref="RpcException">The call is refused.</exception>
    public static async Task WaitAsync(
        this MemoryReservation reservation, long bytes, TimeSpan? timeLeft, CancellationToken token)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(token);
        if (timeLeft is { Days: <= 0 } left)
        {
            end.CancelAfter(left > TimeSpan.Zero ? left * DeadlineShare : TimeSpan.Zero);
        }

        try
        {
            await reservation.ResizeAsync(bytes, end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested || timeLeft is not null)
        {
            throw MemoryRefusals.Of(reservation.Refuse(bytes));
        }
        catch (RequestMemoryException e)
        {
            throw MemoryRefusals.Of(e);
        }
    }

    /// <summary>Counts data that stays in memory while its call waits.</summary>
    /// <exception cref="RpcException">The queue is full.</exception>
    public static MemoryReservation Enqueue(this RequestMemory budget, long bytes)
    {
        MemoryReservation queued = new(budget, MemoryUse.Receiving);
        return queued.TryResize(bytes) ? queued : throw MemoryRefusals.Of(queued.Refuse(bytes));
    }

    /// <summary>Reserves the cost of a message that cannot be read again, and so waits in the queue.</summary>
    public static async ValueTask HoldAsync(
        this MemoryReservation reservation, long cost, TimeSpan? timeLeft, CancellationToken token)
    {
        if (!reservation.TryResize(cost))
        {
            using MemoryReservation queued = reservation.Budget.Enqueue(cost / 2);
            await reservation.WaitAsync(cost, timeLeft, token).ConfigureAwait(false);
        }
    }

    /// <summary>Reserves for what a read has returned. One that has waited may have grown a little meanwhile.</summary>
    public static bool TryFit(this MemoryReservation reservation, long cost)
    {
        if (cost > reservation.Bytes + (reservation.Bytes / 2))
        {
            return reservation.TryResize(cost);
        }

        reservation.Force(cost);
        return true;
    }

    /// <summary>Reserves for the result of an executed call, which can neither wait nor be refused.</summary>
    /// <exception cref="RpcException">The result is dropped, and the outcome reported as unknown.</exception>
    public static void KeepResult(this MemoryReservation reservation, long cost)
    {
        if (!reservation.TryFit(cost))
        {
            if (cost > RequestMemory.SmallBytes && reservation.Budget.UsedBytes + cost > reservation.Budget.LimitBytes)
            {
                throw MemoryRefusals.ResultDropped(cost);
            }

            reservation.Force(cost);
        }
    }
}
