using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Steps on the disks and nodes of either region.</summary>
internal static class MachineSteps
{
    /// <summary>Fills all disks of a region into the reserve. A full standby must not stop or replace its primary.
    /// </summary>
    public static async Task FillDiskAsync(ShopDeployment run, SplitMix64 random)
    {
        Site full = random.Pick(run.Regions).Site;
        foreach (Machine machine in full.Machines)
        {
            await run.Shell.RunAsync($"fill {machine.Name} 200");
        }

        await run.Doctor.ExpectAsync(full, "disk-quota");
        if (full == run.Standby.Site)
        {
            if (await run.Shell.TryAsync(full.CommandOf("standby switchover")) is { ExitCode: 0 })
            {
                throw new ViolationException("standby", $"{full.Name} has full disks, but took over in a switchover.");
            }

            await run.Customers.AwaitOrdersAsync(run.Primary);
        }

        await run.Shell.RunAsync($"sleep {random.Pick([2, 14])}");
        await run.Shell.RunAsync($"rm {string.Join(' ', full.Machines.Select(machine => $"{machine.Name}/filler"))}");
    }

    /// <summary>An instance loses its disk, and starts again with its old settings. A switchover may come between.
    /// </summary>
    public static async Task ReplaceNodeAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion region = random.Pick([.. run.Regions.Where(each => each.Ports.Count > 1)]);
        Machine wiped = random.Pick(region.Site.Machines);
        await region.CrashAsync([wiped]);
        await run.Shell.RunAsync($"rm -r {wiped.Name}/data");
        if (random.Flip())
        {
            await Roles.SwitchOverAsync(run);
        }

        await region.RestartAsync();
        await run.Doctor.ExpectAsync(region.Site, "unreachable-node");
        await run.Doctor.FollowAsync(region.Site, LossSteps.OfLostNodes, () => Task.FromResult(wiped.Address));
    }
}
