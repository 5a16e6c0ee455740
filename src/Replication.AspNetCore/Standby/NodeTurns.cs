using Replication.Geo;

namespace Replication.Standby;

/// <summary>Gives hosted work a turn while its node's cluster is the primary. Thread-safe.</summary>
/// <remarks>Locks and claims keep the work exclusive. Turns only keep it in one region, and hand it over in time.
/// </remarks>
internal sealed class NodeTurns(ReplicationNode node) : IWorkTurns
{
    // A lease and the end of a switchover's attempt raise no signal.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    public bool IsStarted => node.IsStarted;

    public Task WaitForStartAsync(CancellationToken stop) => node.WaitForStartAsync(stop);

    public bool IsStandby(string group) =>
        node.Role is { Role: GeoRole.Standby or GeoRole.Fenced } && !node.IsExcluded(group);

    public async Task RunAsync(string group, Func<CancellationToken, Task> work, CancellationToken stop)
    {
        Task started = node.WaitForStartAsync(stop);
        await started.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (started.IsCompletedSuccessfully && !stop.IsCancellationRequested
            && !await TryTurnAsync(group, work, stop).ConfigureAwait(false))
        {
            await Task.Delay(PollInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Returns whether the work has returned by itself.
    private async Task<bool> TryTurnAsync(string group, Func<CancellationToken, Task> work, CancellationToken stop)
    {
        // Each cluster writes its own copy of an excluded group, and a switchover does not drain it.
        bool isExcluded = node.IsExcluded(group);
        CancellationToken yield = default;
        using IDisposable? turn =
            !isExcluded && node.AcceptsWrites ? node.Host.StandbyAgent.Jobs.TryBegin(out yield) : null;
        if (turn is null && !isExcluded)
        {
            return false;
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop, yield);
        Task running = work(end.Token);
        while (!running.IsCompleted && !end.IsCancellationRequested)
        {
            Task changed = node.Host.StandbyAgent.Changed.Next();
            if (IsStandby(group) || isExcluded != node.IsExcluded(group))
            {
                await end.CancelAsync().ConfigureAwait(false);
            }
            else if (await Task.WhenAny(running, changed).ConfigureAwait(false) is { IsCompletedSuccessfully: false })
            {
                break;
            }
        }

        await running.ConfigureAwait(false);
        return !end.IsCancellationRequested;
    }
}
