using Replication.Cluster.Recovery;
using Replication.Storage.Identity;

namespace Replication.Simulation.Recovering;

/// <summary>The parts of a <see cref="LostNodesRun"/> in which the lost nodes turn out to be intact.</summary>
internal sealed class ReturningNodes(RecoveryWorld world)
{
    private const int MaxCommands = 20;

    private RecoveryNode[] Lost => [.. world.Nodes.Where(node => node.IsLost)];

    private IEnumerable<RecoveryProgress> Saved => world.Survivors.Select(node => RecoveryProgress.Read(node.Disk, 1));

    /// <summary>Interrupts a recovery. If it can still be cancelled, the nodes return, rejoin and are lost again.
    /// </summary>
    public void InterruptAndCancel()
    {
        if (Start(agent => agent.Start(NextId(), Lost.Select(n => n.Id), acceptsLoss: true)) is not var (via, run))
        {
            return;
        }

        world.Run(30_000, () => run.HasEnded || via.Node.Process != via || world.Running.Any(IsFenced));
        world.Run(world.Random.Chance(0.5) ? 0 : world.Random.Below(400));
        if (via.Node.Process == via)
        {
            via.Node.LosePower();
        }

        world.CrashesLeft = 0;
        world.Run(2_000 + (2 * RecoveryWorld.MaxDelayMilliseconds));
        if (Saved.Any(progress => progress.IsPastCancel || progress.Finished > 0))
        {
            // The oracle objects if this succeeds.
            Execute(agent => agent.StartCancel(NextId()));
        }
        else if (Saved.Any(progress => progress.IsUnfinished))
        {
            ReturnAndCancel();
        }

        static bool IsFenced(RecoveryProcess process) => process.Progress.IsUnfinished;
    }

    /// <summary>Starts each lost node after the recovery. It must stop, for good.</summary>
    public void ReturnTooLate()
    {
        world.Oracle.HasEnded = true;
        foreach (RecoveryNode node in Lost)
        {
            node.Return();
            world.Run(20_000, () => node.HasStopped);
            if (DeclaredLoss.Read(node.Disk.DurableImage(), 1).Stop is null)
            {
                world.Violate("lost-node-stops", $"node {node.Id} was given up, but can still run");
            }
        }
    }

    private void ReturnAndCancel()
    {
        Array.ForEach(Lost, node => node.Return());
        world.Run(4_000);
        bool isNamed = world.Random.Chance(0.5);
        Execute(agent => agent.Start(NextId(), Lost.Where(_ => isNamed).Select(node => node.Id), acceptsLoss: true));
        if (Saved.Any(progress => progress.IsPastCancel || progress.Finished > 0))
        {
            world.Violate("responding-node", "a repeated recovery gives up nodes that run again");
        }

        world.CrashesLeft = world.Random.Below(3);
        RecoveryRun? run = null;
        for (int left = MaxCommands; left > 0 && run is not { HasEnded: true, Failure: null }; left--)
        {
            run = Execute(agent => agent.StartCancel(NextId()));
            world.Run(2 * RecoveryWorld.MaxDelayMilliseconds);
        }

        if (Saved.Any(progress => progress.IsUnfinished || !progress.Refused.IsEmpty) || Lost.Any(n => n.HasStopped))
        {
            world.Violate("cancel", $"the cancel leaves a node refused or stopped. {run?.Failure?.Message}");
        }

        world.Run(3_000);
        Array.ForEach(Lost, node => node.Lose());
    }

    private long NextId() => (long)world.Random.Next();

    private (RecoveryProcess Via, RecoveryRun Run)? Start(Func<RecoveryAgent, RecoveryRun> start)
    {
        IEnumerable<RecoveryProcess> survivors = world.Running.Where(process => !process.Node.IsLost);
        if (!world.Run(10_000, survivors.Any))
        {
            return null;
        }

        RecoveryProcess via = world.Pick(survivors);
        return (via, start(via.Agent));
    }

    // Returns when the command or its node has ended.
    private RecoveryRun? Execute(Func<RecoveryAgent, RecoveryRun> start)
    {
        if (Start(start) is not var (via, run))
        {
            return null;
        }

        world.Run(120_000, () => run.HasEnded || via.Node.Process != via);
        world.Write($"the command at node {via.Id} ends in stage {run.Stage}. {run.Failure?.Message}");
        return run;
    }
}
