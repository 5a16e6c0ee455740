using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>What one kill of the leader did.</summary>
/// <param name="OutageMilliseconds">How long writes stopped.</param>
/// <param name="LongestPutMilliseconds">The longest that a put of the load went without an answer.</param>
internal readonly record struct FailoverResult(double OutageMilliseconds, double LongestPutMilliseconds);

/// <summary>How long writes stop when the leader is killed under load: from SIGKILL to the first acknowledgement of a
/// probe, a put that began when the leader was gone; one begins every 50 ms.</summary>
/// <param name="system">What loses its leader.</param>
/// <param name="clients">How many make puts meanwhile; 0 for none.</param>
/// <param name="time">The clock; the system's by default.</param>
internal sealed class FailoverMeasurement(IElectedSystem system, int clients, TimeProvider? time = null)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);
    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly TaskCompletionSource<long> _acknowledged = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public async Task<FailoverResult> RunAsync()
    {
        Func<Task> kill = await system.PrepareKillAsync();
        using CancellationTokenSource limit = new(Limit, _time);
        await PutAsync(limit.Token);
        FailoverLoad? load = clients > 0 ? new(system, clients, _time, limit.Token) : null;
        await (load?.UnderWayAsync() ?? Task.CompletedTask);
        long killed = _time.GetTimestamp();

        // A put that begins between the signal and the victim's end may still be answered by it.
        await kill();
        using PeriodicTimer timer = new(Interval, _time);
        List<Task> probes = [];
        do
        {
            probes.Add(ProbeAsync(limit.Token));
            await await Task.WhenAny(_acknowledged.Task, timer.WaitForNextTickAsync(limit.Token).AsTask());
        }
        while (!_acknowledged.Task.IsCompleted);

        double milliseconds = _time.GetElapsedTime(killed, await _acknowledged.Task).TotalMilliseconds;
        TimeSpan longest = load is null ? TimeSpan.Zero : await load.StopAsync();
        await limit.CancelAsync();
        await Task.WhenAll(probes);
        await system.RestoreAsync();
        return new FailoverResult(milliseconds, longest.TotalMilliseconds);
    }

    private Task<bool> PutAsync(CancellationToken cancellationToken) =>
        system.PutAsync("probe"u8.ToArray(), new byte[256], cancellationToken);

    private async Task ProbeAsync(CancellationToken cancellationToken)
    {
        if (await PutAsync(cancellationToken))
        {
            _acknowledged.TrySetResult(_time.GetTimestamp());
        }
    }
}
