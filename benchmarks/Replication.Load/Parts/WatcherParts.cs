using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts that measure what 10,000 watchers of other keys cost writers.</summary>
internal static class WatcherParts
{
    private static readonly Workload Watched = StoreParts.Puts with { Operation = StoreCall.IdleWatch };

    /// <summary>Compares a cluster whose watches stay open with one that has none.</summary>
    public static async Task IdleAsync(PartRun run)
    {
        Subject[] both = [await StartAsync(run, "idle-watchers/with"), await StartAsync(run, "idle-watchers/without")];
        using IClients watchers = await both[0].System.ConnectAsync(Watched);
        await run.WarmUpAsync(8, both);
        await run.CompareAsync(passes: 11, seconds: 2, both);

        // This fails if a watch has ended.
        await watchers.PutAsync(0, "last"u8.ToArray(), new byte[1]);
    }

    /// <summary>Opens the watches just before every other pass of one cluster, and closes them after it.</summary>
    public static async Task NewAsync(PartRun run)
    {
        Subject without = await StartAsync(run, "new-watchers/without");
        Subject with = new("new-watchers/with", without.System, Watched);
        await run.WarmUpAsync(8, with);
        await run.CompareAsync(passes: 7, seconds: 2, with, without);
    }

    private static async Task<Subject> StartAsync(PartRun run, string figure)
    {
        ReplicationSystem system = await run.StartReplicationAsync();
        await Scenario.FillAsync(system, "key", run.Options.PutKeys, StoreParts.Puts.ValueBytes, batchSize: 64);
        return new(figure, system, StoreParts.Puts);
    }
}
