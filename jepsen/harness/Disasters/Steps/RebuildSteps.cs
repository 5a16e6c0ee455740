using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Steps that lose a region's disks. It returns with its old id and settings, empty or from a backup.
/// </summary>
internal static class RebuildSteps
{
    /// <summary>The primary returns before or after its standby has taken over, and must follow it unaided.</summary>
    public static async Task EmptyPrimaryAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion lost = run.Primary;
        bool returnsFirst = random.Flip();
        await lost.CrashAsync();
        await (returnsFirst ? lost.FoundAsync() : Task.CompletedTask);
        await Roles.AwaitFailoverAsync(run, keepsDisks: false);
        await (returnsFirst ? Task.CompletedTask : lost.FoundAsync());
    }

    public static async Task EmptyStandbyAsync(ShopDeployment run)
    {
        await run.Standby.CrashAsync();
        await run.Standby.FoundAsync();
    }

    /// <summary>Loses both regions. One is restored, and the other returns empty.</summary>
    public static async Task RestoreAsync(ShopDeployment run, SplitMix64 random)
    {
        DateTimeOffset before = DateTimeOffset.UtcNow;
        await BackupSteps.AwaitBackupAsync(run.Shell);
        await run.Standby.CrashAsync();
        await run.Primary.CrashAsync();
        run.Ledger.AllowRestore(before);

        DataRegion restored = random.Pick(run.Regions);
        run.Pair(restored);
        run.NotePrimary(restored);
        run.LinkName = "standby";
        await RestoreOntoAsync(run, restored);
        await run.Customers.AwaitOrdersAsync(restored);
        await run.Doctor.ChooseAsync(restored.Site, "backup-lineage", "backup create");
        await GrowAsync(run, restored);
        await run.Standby.FoundAsync();
    }

    /// <summary>A mistake: restores a lost region, although the other one is intact and has taken over.</summary>
    public static async Task RestoreRegionAsync(ShopDeployment run, SplitMix64 random)
    {
        await BackupSteps.AwaitBackupAsync(run.Shell);
        DataRegion lost = random.Pick(run.Regions);
        await lost.CrashAsync();
        if (lost == run.Primary)
        {
            await Roles.AwaitFailoverAsync(run, keepsDisks: false);
        }

        // Until it has found the pair, no arbiter governs it.
        DateTimeOffset began = DateTimeOffset.UtcNow;
        await RestoreOntoAsync(run, lost);
        await run.Doctor.ExpectAsync(lost.Site, "fenced-cluster");
        DateTimeOffset fenced = DateTimeOffset.UtcNow;
        run.Handovers.Exempt(IsUngoverned);
        run.Ledger.AllowLoss(write => IsUngoverned(write) && !write.IsGeo, needsReport: true);
        await Roles.FailBackAsync(run);
        await GrowAsync(run, lost);

        bool IsUngoverned(Clients.Write write) =>
            write.Region == lost.Name && write.Began > began && write.Began < fenced;
    }

    private static async Task RestoreOntoAsync(ShopDeployment run, DataRegion region)
    {
        Site site = region.Site;
        await region.ForgetAsync();
        Machine machine = await site.AddMachineAsync(region.Name, region.Ports[0]);
        machine.Options = $"--node-id 1 {MembersOf(region)}";
        await run.Shell.RunAsync(
            $"replication backup restore {Names.Backups}{run.Secrets.KeyOption} --cluster-id {site.Id} "
            + $"--data-directory {machine.Name}/data {machine.Options}");
        await site.StartAsync(machine);
        await site.UpdateEndpointsAsync();
    }

    private static Task GrowAsync(ShopDeployment run, DataRegion region) =>
        run.Doctor.FollowAsync(region.Site, LossSteps.OfLostNodes, async () =>
        {
            if (region.Site.Machines.Count == region.Ports.Count)
            {
                throw new ViolationException("doctor", $"It asks for more than {region.Ports.Count} nodes.");
            }

            Machine machine = await region.Site.AddMachineAsync(region.Name, region.Ports[region.Site.Machines.Count]);
            machine.Options = MembersOf(region);
            await region.Site.StartAsync(machine);
            return $"{machine.Address},region={region.Name}";
        });

    private static string MembersOf(DataRegion region) =>
        $"--member 1={region.Site.UriOf(region.Site.Machines[0])},region={region.Name}";
}
