using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts that compare a store's throughput with that of the last release.</summary>
internal static class BaselineParts
{
    private static readonly Workload Pipelined = StoreParts.Pipelined;

    public static async Task LoopbackAsync(PartRun run)
    {
        (string Name, ReplicationSystem System)[] systems = await FillAsync(run);
        foreach ((string name, Workload load) in new[]
        {
            ("release-get", StoreParts.Gets), ("release-put", StoreParts.Puts), ("release-256", Pipelined),
            ("release-4096", Pipelined with { Clients = new(4096, 4) }),
        })
        {
            Subject[] subjects = [.. systems.Select(each => new Subject($"{name}/{each.Name}", each.System, load))];
            await run.WarmUpAsync(3, subjects);
            await run.CompareAsync(passes: load.IsWrite ? 5 : 9, seconds: load.IsWrite ? 2.5 : 2, subjects);
        }
    }

    /// <summary>Overwrites random keys of a store that is ten times its cache, on a disk with slow reads.</summary>
    public static async Task ColdAsync(PartRun run)
    {
        run.Options = PartRun.OptionsFor(run.Count(1_250_000)) with { Delays = new(Read: 0.5) };
        (string Name, ReplicationSystem System)[] systems = await FillAsync(run, "--value-cache-bytes-max", "32MiB");
        Subject[] subjects = [.. systems.Select(each => new Subject($"cold/{each.Name}", each.System, Pipelined))];
        await run.WarmUpAsync(3, subjects);
        await run.CompareAsync(passes: 3, seconds: 4, subjects);
        PartRun.Require(
            run.IsSmoke || systems.All(each => each.System.Injector.Disk.DelayedCalls > 1000), "Few reads were slow.");
    }

    /// <summary>Measures the memory of nodes that have served no read.</summary>
    public static async Task WriteMemoryAsync(PartRun run)
    {
        run.Options = PartRun.OptionsFor(run.Count(3_000_000));

        // One cluster at a time: compaction outlasts a pass, and would take CPU time from the other.
        foreach ((string name, string build) in run.InTurn(2, ("baseline", run.Baseline), ("replication", run.Tool)))
        {
            ReplicationSystem system = await run.StartAsync(new ReplicationSystem(run.Options, build));
            await Scenario.FillAsync(system, "key", run.Options.PutKeys, Pipelined.ValueBytes, batchSize: 500);
            Subject puts = new($"large-put/{name}", system, Pipelined);
            await run.WarmUpAsync(5, puts);
            await run.CompareAsync(passes: 1, seconds: 10, puts);

            // By then every block has been read, so it is in the page cache even if idle pages were reclaimed.
            await run.WarmUpAsync(10, puts);
            await run.CompareAsync(passes: 2, seconds: 5, puts with { Figure = $"large-put-later/{name}" });
            run.Record($"write-memory/{name}", system.Nodes.Max(node => ServerProcess.PeakMiB(node.ProcessId)));
            await run.StopAllAsync();
        }
    }

    private static async Task<(string Name, ReplicationSystem System)[]> FillAsync(PartRun run, params string[] options)
    {
        (string Name, ReplicationSystem System)[] systems = await run.StartWithBaselineAsync(options);
        foreach ((_, ReplicationSystem system) in systems)
        {
            system.Injector.Disk.IsSuspended = true;
            await Scenario.FillAsync(system, "key", run.Options.PutKeys, Pipelined.ValueBytes, batchSize: 500);
            await run.SettleAsync();
            system.Injector.Disk.IsSuspended = false;
        }

        return systems;
    }
}
