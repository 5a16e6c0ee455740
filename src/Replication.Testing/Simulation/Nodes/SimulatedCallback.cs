using Replication.Testing.Simulation.Events;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>Code that runs after a delay in nanoseconds of true time.</summary>
internal sealed class SimulatedCallback(NodeProcess? process, Action action) : SimulationActor
{
    private const int DueKind = 1;

    /// <summary>Runs code outside any node.</summary>
    public static void After(SimulatedCluster cluster, long delay, Action action) =>
        cluster.Schedule(new SimulatedCallback(null, action) { Number = 8000 }, cluster.Now + delay, DueKind);

    /// <summary>Runs code in a process: later if it is paused, and never if it has ended.</summary>
    public static void After(NodeProcess process, long delay, Action action) => process.Node.Cluster.Schedule(
        new SimulatedCallback(process, action) { Number = 8000 + process.Node.Number },
        process.Node.Cluster.Now + delay,
        DueKind);

    /// <summary>Gets a task that completes in a process, and continues its awaiter on the same thread.</summary>
    public static Task DelayAsync(NodeProcess process, long delay)
    {
        TaskCompletionSource elapsed = new();
        After(process, delay, elapsed.SetResult);
        return elapsed.Task;
    }

    public override void Handle(in SimulationEvent due)
    {
        if (process is { IsGone: false, Node.IsPaused: true })
        {
            process.Node.Cluster.Schedule(this, process.Node.PausedUntil, DueKind);
        }
        else if (process is not { IsGone: true })
        {
            action();
        }
    }
}
