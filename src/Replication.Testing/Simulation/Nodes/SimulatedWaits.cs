namespace Replication.Testing.Simulation.Nodes;

/// <summary>Waits for publish signals. Awaiting one would continue on the thread pool, so they are inspected instead.
/// </summary>
internal sealed class SimulatedWaits(NodeProcess process)
{
    private readonly List<(Task Signal, TaskCompletionSource Done)> _waits = [];

    /// <summary>Waits for a signal, or for a timeout on the node's own clock.</summary>
    public Task WaitAsync(Task signal, TimeSpan timeout)
    {
        SimulatedNode node = process.Node;
        long now = node.Cluster.Now;
        TaskCompletionSource done = new();
        _waits.Add((signal, done));
        SimulatedCallback.After(
            process, node.Clock.TrueTime(node.Clock.Now(now) + timeout) - now, () => done.TrySetResult());
        if (node.Cluster.Config.HasStandbyCluster)
        {
            // Its agents also raise signals between publications.
            _ = signal.ContinueWith(_ => Wake(), default, TaskContinuationOptions.None, InlineScheduler.Instance);
        }

        Wake();
        return done.Task;
    }

    /// <summary>Ends the waits whose signal was raised. Call it after each publication.</summary>
    public void Wake()
    {
        foreach ((Task signal, TaskCompletionSource done) in _waits)
        {
            if (signal.IsCompleted)
            {
                SimulatedCallback.After(process, 0, () => done.TrySetResult());
            }
        }

        _waits.RemoveAll(wait => wait.Signal.IsCompleted || wait.Done.Task.IsCompleted);
    }

    private sealed class InlineScheduler : TaskScheduler
    {
        public static InlineScheduler Instance { get; } = new();

        protected override void QueueTask(Task task) => TryExecuteTask(task);

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

        protected override IEnumerable<Task> GetScheduledTasks() => [];
    }
}
