using Replication.Testing.Simulation.Events;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>A delay in virtual time. It never ends if its process does first.</summary>
internal sealed class SimulatedDelay(NodeProcess process) : SimulationActor
{
    private const int ElapsedKind = 1;
    private readonly TaskCompletionSource _elapsed = new();

    public static Task StartAsync(NodeProcess process, TimeSpan duration)
    {
        SimulatedDelay delay = new(process) { Number = 7000 + process.Node.Number };
        SimulatedCluster cluster = process.Node.Cluster;
        cluster.Schedule(delay, cluster.Now + (long)duration.TotalNanoseconds, ElapsedKind);
        return delay._elapsed.Task;
    }

    public override void Handle(in SimulationEvent due)
    {
        if (!process.IsGone)
        {
            _elapsed.SetResult();
        }
    }
}
