using System.Collections.Concurrent;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Runtime;

/// <summary>The first part of a graceful stop: transfers leadership and lets pending writes finish.</summary>
internal sealed class HostDrain(
    ConcurrentDictionary<GroupId, GroupPlace> places, ExecutorLoop[] executors, MonotonicClock clock, TimeProvider time)
{
    // The rest of a stop's 10 s is for closing the files.
    private static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(4);

    // A node that knows no leader at all waits only for an election that may be under way.
    private static readonly TimeSpan LeaderlessDrainTime = TimeSpan.FromSeconds(1);

    // Parts of DrainTime: the wait for new leaders, and how long writes are forwarded to them afterwards.
    private static readonly TimeSpan HandOverTime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan FarewellTime = TimeSpan.FromMilliseconds(200);

    /// <summary>Drains all groups.</summary>
    /// <returns>False if time ran out while writes were pending.</returns>
    public async Task<bool> RunAsync()
    {
        bool isLeaderless = places.Values.All(place => place.Group.Status.Raft.Leader.IsNone);
        Instant deadline = clock.Now + (isLeaderless ? LeaderlessDrainTime : DrainTime);

        // Writes wait during the transfer and are then forwarded. The responses name the new leader, so callers move on
        // without a refusal. If the chosen successor is gone, the others elect a leader without this node.
        await StepDownAsync(() => new HandOverCommand(), executor => executor.HandedOver, HandOverTime)
            .ConfigureAwait(false);
        return await StepDownAsync(() => new StopCommand(), executor => executor.Drained, clock.Until(deadline))
            .ConfigureAwait(false);
    }

    /// <summary>Runs a phase of the stop. If a group changes its leader in it, this node keeps running for a moment,
    /// to vote and to respond to followers that still forward writes here.</summary>
    /// <returns>False if the phase timed out.</returns>
    private async Task<bool> StepDownAsync(Func<ExecutorItem> command, Func<ExecutorLoop, Task> done, TimeSpan limit)
    {
        GroupPlace[] led = [.. places.Values.Where(place => place.Group.Status.Raft.Role == RaftRole.Leader)];
        foreach (ExecutorLoop executor in executors)
        {
            executor.Inbox.Post(command());
        }

        Task phase = Task.WhenAll(executors.Select(done));
        await phase.WaitAsync(limit, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (led.Any(place => place.Group.Status.Raft.Role != RaftRole.Leader))
        {
            await Task.Delay(FarewellTime, time).ConfigureAwait(false);
        }

        return phase.IsCompleted;
    }
}
