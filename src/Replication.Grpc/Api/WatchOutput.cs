using System.Diagnostics.CodeAnalysis;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>Sends the events of one watch of a shared stream, each when the client has confirmed the last.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Neither field has a timer, a link or a wait handle.")]
internal sealed class WatchOutput(ulong id, BatchWriter<WatchEvent> events, MemoryReservation memory)
{
    private readonly CancellationTokenSource _cancellation = new();
    private readonly SemaphoreSlim _credit = new(1);

    public MemoryReservation Memory => memory;

    public CancellationToken Canceled => _cancellation.Token;

    public Task Running { get; set; } = Task.CompletedTask;

    public void Cancel() => _cancellation.Cancel();

    public void Confirm()
    {
        if (_credit.CurrentCount == 0)
        {
            _credit.Release();
        }
    }

    public async Task WaitForClientAsync()
    {
        await _credit.WaitAsync(Canceled).ConfigureAwait(false);
        Confirm();
    }

    public async Task SendAsync(WatchEvent next)
    {
        // An event from another node has no reservation yet.
        using MemoryReservation? own = memory.Bytes == 0 ? memory : null;
        if (own is not null)
        {
            await own.HoldAsync(3L * next.Response.Length, timeLeft: null, Canceled).ConfigureAwait(false);
        }

        // The previous response is usually confirmed by now, so a delivery wakes the watch only once.
        bool isReserved = memory.Bytes > RequestMemory.FreeBytes;
        TimeSpan patience = isReserved ? PortMemory.CheckInterval * StallMeter.MaxChecks : Timeout.InfiniteTimeSpan;
        while (!await _credit.WaitAsync(patience, Canceled).ConfigureAwait(false))
        {
            if (memory.Budget.IsContended)
            {
                throw MemoryRefusals.Overloaded(
                    "The watch was not read while other calls waited for its memory. Resume it after its last batch.");
            }
        }

        next.Id = id;
        events.Add([next]);
        if (isReserved || events.IsFull)
        {
            await events.WhenWritten().ConfigureAwait(false);
        }
    }
}
