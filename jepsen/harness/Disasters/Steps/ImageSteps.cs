using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Steps that roll all nodes of one region back to disk images, while the other is intact.</summary>
internal static class ImageSteps
{
    /// <summary>The primary returns before or after its standby has taken over. The operator keeps the standby's data.
    /// </summary>
    public static async Task RevertPrimaryAsync(ShopDeployment run, SplitMix64 random)
    {
        await TakeImagesAsync(run, ofPrimary: true, random);
        (DataRegion reverted, DataRegion intact) = (run.Primary, run.Standby);
        run.Network.Isolate(intact.Name);
        HashSet<string> had = await ShopData.ReadFactsAsync(
            run.Shell, intact.Site, [ShopPrograms.Store, .. run.Ledger.Stores], level: "prefix");
        await reverted.CrashAsync();
        await reverted.ForAllAsync("revert");
        DateTimeOffset revertedAt = DateTimeOffset.UtcNow;
        run.Ledger.AllowLoss(write => MayLose(write) && write.Began < revertedAt, needsReport: false);
        run.Ledger.AllowLoss(write => MayLose(write) && write.Began >= revertedAt, needsReport: true);
        if (random.Next(0, 3) == 0)
        {
            run.Network.Heal(resets: true);
            await Roles.AwaitWritesAsync(run, intact);
            await reverted.RestartAsync();
        }
        else
        {
            // It passes the standby's revisions, so that they do not give the rollback away.
            await reverted.RestartAsync();
            await run.Customers.AwaitOrdersAsync(reverted, count: random.Pick([3, 60]));
            run.Network.Heal(resets: true);
            await run.Doctor.ChooseAsync(intact.Site, "stopped-standby", "standby failover");
        }

        run.NotePrimary(intact);
        await run.Customers.AwaitOrdersAsync(intact);
        if (had.Except((await DataCheck.RunAsync(run)).Facts).FirstOrDefault() is { } lost)
        {
            throw new ViolationException("orders", $"{intact.Name} had {lost} before the rollback, and has lost it.");
        }

        await Roles.FailBackAsync(run);

        bool MayLose(Write write) => write.Region == reverted.Name && !write.IsGeo && !had.Contains(write.Fact)
            && write.Ended >= intact.HasAllUntil;
    }

    public static async Task RevertStandbyAsync(ShopDeployment run, SplitMix64 random)
    {
        bool wasPrimary = await TakeImagesAsync(run, ofPrimary: false, random);
        await run.Standby.CrashAsync();
        await run.Standby.ForAllAsync("revert");
        await run.Standby.RestartAsync();
        if (wasPrimary)
        {
            await Roles.FailBackAsync(run);
        }
    }

    // Returns whether the images are from before a switchover, and so have the other role.
    private static async Task<bool> TakeImagesAsync(ShopDeployment run, bool ofPrimary, SplitMix64 random)
    {
        bool switchesOver = random.Next(0, 3) == 0;
        await (ofPrimary != switchesOver ? run.Primary : run.Standby).ForAllAsync("image");
        if (switchesOver)
        {
            await Roles.SwitchOverAsync(run);
        }

        await run.Customers.AwaitOrdersAsync(run.Primary, isGeo: true);
        await Roles.AwaitProtectionAsync(run);
        return switchesOver;
    }
}
