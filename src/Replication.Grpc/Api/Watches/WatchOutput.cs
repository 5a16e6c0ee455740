using System.Diagnostics.CodeAnalysis;
using Replication.Groups.Resources;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>The flow control of one watch of a shared stream. Its credit counts bytes if it has a window, and otherwise
/// responses. One sender at a time; any thread may grant credit.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, link or wait handle.")]
internal sealed class WatchOutput(WatchCommand start, BatchWriter<WatchEvent> events, MemoryReservation memory)
{
    private readonly CancellationTokenSource _cancellation = new();
    private readonly Lock _lock = new();
    private TaskCompletionSource? _granted;
    private long _credit = Math.Max(1, start.WindowBytes);

    public ulong Id { get; } = start.Id;

    public bool HasWindow { get; } = start.WindowBytes > 0;

    public bool AcceptsMarks { get; } = start is { AcceptsMarks: true, WindowBytes: > 0 };

    public bool HasCredit => Volatile.Read(ref _credit) > 0;

    public bool HasResponded { get; private set; }

    public MemoryReservation Memory => memory;

    public CancellationToken Canceled => _cancellation.Token;

    public Task Running { get; set; } = Task.CompletedTask;

    public void Cancel() => _cancellation.Cancel();

    public void Grant(uint credit)
    {
        lock (_lock)
        {
            _credit = Math.Min(_credit + credit, HasWindow ? uint.MaxValue : 1);
            if (_credit > 0)
            {
                _granted?.SetResult();
                _granted = null;
            }
        }
    }

    public Task WaitForCreditAsync()
    {
        lock (_lock)
        {
            return _credit > 0
                ? Task.CompletedTask
                : (_granted ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task.WaitAsync(Canceled);
        }
    }

    /// <summary>Addresses a response to this watch, and takes its credit.</summary>
    public void Charge(WatchEvent response)
    {
        if (HasWindow)
        {
            response.Ids.Add(Id);
        }
        else
        {
            response.Id = Id;
        }

        lock (_lock)
        {
            _credit -= HasWindow ? response.Response.Length : 1;
            HasResponded = true;
        }
    }

    /// <summary>Sends a response to this watch alone, once it has credit.</summary>
    public async Task SendAsync(WatchEvent next)
    {
        // An event from another node has no reservation yet.
        using MemoryReservation? own = memory.Bytes == 0 ? memory : null;
        if (own is not null)
        {
            await own.HoldAsync(3L * next.Response.Length, timeLeft: null, Canceled).ConfigureAwait(false);
        }

        bool isReserved = memory.Bytes > RequestMemory.FreeBytes;
        Task credit = WaitForCreditAsync();
        while (isReserved && !credit.IsCompleted)
        {
            await credit.WaitAsync(PortMemory.CheckInterval * StallMeter.MaxChecks, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!credit.IsCompleted && memory.Budget.IsContended)
            {
                throw MemoryRefusals.Overloaded(
                    "The watch was not read while other calls waited for its memory. Resume it after its last batch.");
            }
        }

        await credit.ConfigureAwait(false);
        Canceled.ThrowIfCancellationRequested();
        Charge(next);
        events.Add([next]);
        if (isReserved || events.IsFull)
        {
            await events.WhenWritten().ConfigureAwait(false);
        }
    }
}
