using System.Globalization;
using KvProcesses.Processes;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Grows one store, and measures what requests and nodes cost at each size.</summary>
internal static class SizePart
{
    private static readonly int[] Sizes = [10_000, 100_000, 1_000_000, 3_000_000];

    public static async Task RunAsync(PartRun run)
    {
        ReplicationSystem system = await run.StartReplicationAsync();
        int stored = 0;
        foreach (int keys in Sizes.Select(run.Count))
        {
            await Scenario.FillAsync(system, "key", keys, StoreParts.Puts.ValueBytes, batchSize: 500, from: stored);
            run.Options = PartRun.OptionsFor(keys);
            Subject gets = new($"{keys}/get", system, StoreParts.Gets);
            await run.WarmUpAsync(stored == 0 ? 6 : 1, gets);
            await run.CompareAsync(passes: 1, seconds: 3, gets);

            // One long pass includes the checkpoints that a median of short ones could leave out.
            await run.CompareAsync(passes: 1, seconds: 7, new Subject($"{keys}/put", system, StoreParts.Puts));
            run.Record("keys", keys);
            run.Record($"{keys}/memory", system.Nodes.Max(node => ServerProcess.PeakMiB(node.ProcessId)));
            run.Record($"{keys}/disk", (await Task.WhenAll(system.Nodes.Select(n => DiskMiBAsync(n.Directory)))).Max());
            stored = keys;
        }
    }

    // File lengths would count the holes of sparse files. du still prints a total if a file vanishes meanwhile.
    private static async Task<long> DiskMiBAsync(string directory)
    {
        ProgramResult du = await KvNodeProgram.RunAsync(["-sm", directory], TimeSpan.FromMinutes(1), "du");
        return long.Parse(du.Output.Split('\t')[0], CultureInfo.InvariantCulture);
    }
}
