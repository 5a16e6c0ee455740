using Grpc.Core;
using Replication.Groups.Resources;

namespace Replication.Grpc.Budgeting;

/// <summary>Reserves each message of a response stream while it is written, unless its handler has done so.</summary>
internal sealed class ReservingWriter<T>(IServerStreamWriter<T> inner, CallMemory call) : IServerStreamWriter<T>
{
    public WriteOptions? WriteOptions { get => inner.WriteOptions; set => inner.WriteOptions = value; }

    public Task WriteAsync(T message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(T message, CancellationToken cancellationToken) =>
        !call.HoldsResponse && ResponseCosts.Of(message) is > RequestMemory.FreeBytes and long cost
            ? WriteLargeAsync(message, cost, cancellationToken)
            : inner.WriteAsync(message, cancellationToken);

    private async Task WriteLargeAsync(T message, long cost, CancellationToken token)
    {
        using MemoryReservation memory = call.Response;
        if (CallTraits.IsBackup(call.Path))
        {
            // Backups are few and have their own budget, so a full queue need not end one.
            await memory.WaitAsync(cost, timeLeft: null, token).ConfigureAwait(false);
        }
        else
        {
            await memory.HoldAsync(cost, timeLeft: null, token).ConfigureAwait(false);
        }

        await inner.WriteAsync(message, token).ConfigureAwait(false);
    }
}
