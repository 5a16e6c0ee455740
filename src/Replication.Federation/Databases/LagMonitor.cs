using System.Diagnostics;

namespace Replication.Federation.Databases;

/// <summary>A place in a database's log. Offsets are comparable only within one history.</summary>
internal readonly record struct LogPosition(string History, ulong Offset);

/// <summary>Samples a primary and measures a copy in the background, from the first read on. Thread-safe.</summary>
/// <param name="samplePrimary">Reads the primary's position; null if that server is not a primary.</param>
/// <param name="measureCopy">Returns the staleness that a read of the copy would have now; null if unknown.</param>
internal sealed class LagMonitor(
    Func<CancellationToken, Task<LogPosition?>> samplePrimary,
    Func<CancellationToken, Task<TimeSpan?>> measureCopy) : IAsyncDisposable
{
    private const long NotMeasured = -1;

    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MeasureInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FirstSampleWait = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(3);

    private readonly PrimaryPositions _positions = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private Task? _loops;
    private volatile string? _primaryHistory;
    private long _lagTicks = NotMeasured;

    /// <summary>Gets the time for <see cref="StalenessOf"/>.</summary>
    public static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <inheritdoc cref="IFederatedSource.Lag"/>
    public TimeSpan? Lag => Volatile.Read(ref _lagTicks) is not NotMeasured and long ticks ? new(ticks) : null;

    /// <summary>Gets the primary's history at the last attempt to sample it; null if that attempt failed.</summary>
    public string? PrimaryHistory => _primaryHistory;

    /// <summary>Starts the monitor, and gives its first sample a moment. Await it before every read.</summary>
    public Task StartAsync(CancellationToken token)
    {
        if (!_ready.Task.IsCompleted)
        {
            lock (_gate)
            {
                // The loops must not inherit the trace or the transaction of the read that starts them.
                using (ExecutionContext.SuppressFlow())
                {
                    _loops ??= Task.Run(RunAsync, CancellationToken.None);
                }
            }
        }

        return _ready.Task.WaitAsync(token);
    }

    /// <summary>Returns an upper bound of a read's staleness; null if no sample proves one.</summary>
    /// <param name="begun">The value of <see cref="Now"/> at or after the start of the read.</param>
    /// <param name="replayed">The copy's position, taken before the data was read or atomically with it.</param>
    public TimeSpan? StalenessOf(TimeSpan begun, LogPosition? replayed) =>
        replayed is { } position ? _positions.StalenessOf(begun, position.History, position.Offset) : null;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        _ready.TrySetResult();
        await (_loops ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RunAsync()
    {
        Task sampling = RepeatAsync(SampleAsync, SampleInterval);
        await ((Task)Task.WhenAny(_ready.Task, Task.Delay(FirstSampleWait, _stop.Token))).ConfigureAwait(false);
        _ready.TrySetResult();
        await Task.WhenAll(sampling, RepeatAsync(MeasureAsync, MeasureInterval)).ConfigureAwait(false);
    }

    private async Task RepeatAsync(Func<Task> step, TimeSpan interval)
    {
        while (!_stop.IsCancellationRequested)
        {
            await step().ConfigureAwait(false);
            await Task.Delay(interval, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task SampleAsync()
    {
        TimeSpan begun = Now;
        LogPosition? sample = await TryAsync(samplePrimary).ConfigureAwait(false);
        if (sample is { } position)
        {
            _positions.Add(begun, position.History, position.Offset);
        }

        _primaryHistory = sample?.History;
        _ready.TrySetResult();
    }

    private async Task MeasureAsync()
    {
        TimeSpan staleness = await TryAsync(measureCopy).ConfigureAwait(false) ?? TimeSpan.MaxValue;

        // Even a copy that has caught up is as old as the last sample.
        Volatile.Write(ref _lagTicks, staleness <= 2 * SampleInterval ? 0 : staleness.Ticks);
    }

    // Any failure only leaves the staleness unknown. A source's CheckAsync reports the cause.
    private async Task<T?> TryAsync<T>(Func<CancellationToken, Task<T?>> call)
        where T : struct
    {
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token);
        timeout.CancelAfter(CallTimeout);
        try
        {
            return await call(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            return null;
        }
    }
}
