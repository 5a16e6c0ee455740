using Harness.Operations.Clients;
using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>Steps that lose machines. The operator repairs the cluster only with the doctor's commands.</summary>
internal static class LossSteps
{
    public static readonly string[] OfLostNodes =
    [
        "unfinished-recovery", "unreachable-node", "no-leader", "no-catalog-quorum", "no-fault-tolerance",
        "under-replicated", .. GrowthSteps.Unbalanced,
    ];

    public static async Task ReplaceNodeAsync(Deployment run, SplitMix64 random)
    {
        Machine lost = random.Pick(run.East.Machines);
        await LoseAsync(run, [lost]);
        await RepairAsync(run, [lost.Region]);
    }

    /// <summary>A node loses its disk, and starts again with its old command.</summary>
    public static async Task WipeNodeAsync(Deployment run, SplitMix64 random)
    {
        Machine wiped = random.Pick(run.East.Machines);
        await run.East.CrashAsync([wiped]);
        await run.Shell.RunAsync($"rm -r {wiped.Name}/data");
        await run.East.StartAsync(wiped);
        await run.Doctor.ExpectAsync(run.East, "unreachable-node", wiped.Id);
        await run.Doctor.FollowAsync(run.East, OfLostNodes, () => Task.FromResult(wiped.Address));
    }

    public static async Task CrashAllAsync(Deployment run, SplitMix64 random)
    {
        run.Application.Incidents.Allow(Impact.Outage);
        await run.East.CrashAsync(run.East.Machines);
        foreach (Machine machine in random.Shuffle(run.East.Machines))
        {
            await run.East.StartAsync(machine);
        }

        await run.East.AwaitReadyAsync(run.East.Machines);
    }

    /// <summary>Loses one of at least three regions, and replaces its nodes in a new one.</summary>
    public static async Task LoseRegionAsync(Deployment run, SplitMix64 random)
    {
        while (run.East.Machines.DistinctBy(machine => machine.Region).Count() < 3)
        {
            await GrowthSteps.AddRegionAsync(run, random);
            await PlacementCheck.AwaitAsync(run);
        }

        // More than three replicas can have a majority in one region.
        run.Application.Incidents.Allow(run.Replicas.Values.Max() > 3 ? Impact.Loss : Impact.None);
        string region = random.Pick(run.East.Machines).Region;
        await LoseAsync(run, [.. run.East.Machines.Where(machine => machine.Region == region)]);
        await RepairAsync(run, [run.NewName("region")]);
    }

    /// <summary>Loses a majority of the voters. The survivors are behind, so acknowledged writes are lost.</summary>
    public static async Task LoseMajorityAsync(Deployment run, SplitMix64 random)
    {
        Site east = run.East;
        Machine[] voters = random.Shuffle(await east.VotersAsync());
        Machine[] lost = voters[..random.Next((voters.Length / 2) + 1, voters.Length)];
        Machine[] survivors = [.. east.Machines.Except(lost)];

        // A partition without a survivor is filled from a backup.
        await BackupSteps.AwaitBackupAsync(run.Shell);
        run.Application.Incidents.Allow(Impact.Loss);
        await east.CrashAsync(survivors);
        await run.Shell.RunAsync("sleep 2");
        await east.CrashAsync(lost);
        await east.ForgetAsync(lost);
        foreach (Machine machine in survivors)
        {
            await east.StartAsync(machine);
        }

        await run.Doctor.ExpectAsync(east, "no-leader");
        await RepairAsync(run, [.. lost.Select(machine => machine.Region)]);
    }

    /// <summary>Follows the doctor, with new machines in these regions in turn.</summary>
    public static async Task RepairAsync(Deployment run, IReadOnlyList<string> regions, bool isRestored = false)
    {
        int made = 0;
        await run.Doctor.FollowAsync(
            run.East, OfLostNodes, () => run.East.StartEmptyAsync(regions[made++ % regions.Count]));
        await LinkSteps.RepairStandbyAsync(run, isRestored);
    }

    private static async Task LoseAsync(Deployment run, Machine[] lost)
    {
        await run.East.CrashAsync(lost);
        await run.East.ForgetAsync(lost);
        await run.Doctor.ExpectAsync(run.East, "unreachable-node", lost.Select(machine => machine.Id));
    }
}
