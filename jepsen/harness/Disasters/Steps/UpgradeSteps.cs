using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>The start on release 0.5, with a link for each store and log, and the way to a standby cluster.</summary>
internal static class UpgradeSteps
{
    public static async Task FoundAsync(ShopDeployment run)
    {
        (Site east, Site west) = (run.East.Site, run.West.Site);
        (east.Release, west.Release) = (ShopPrograms.Previous, ShopPrograms.PreviousStandby);
        east.Options = ShopDeployment.BackupSchedule;
        foreach (DataRegion region in run.Regions)
        {
            await region.FoundAsync();
            await region.Site.AwaitReadyAsync(region.Site.Machines);
        }

        run.LinkName = Names.Link;
        foreach (string group in (string[])[ShopPrograms.Store, Names.Log, ShopPrograms.CookieKeys])
        {
            await west.ToolAsync(
                $"link create {Names.Link} --store {group} --source {run.East.Routes} --target {run.West.Routes}");
        }
    }

    /// <summary>One deploy changes the library. The next has the pair's settings, and uses the new features.</summary>
    public static async Task UpgradeAsync(ShopDeployment run, SplitMix64 random)
    {
        foreach (DataRegion region in random.Shuffle(run.Regions))
        {
            await VersionSteps.RollAsync(run, region, ShopPrograms.Current with { Features = [] }, random);
        }

        run.Pair(run.East);
        foreach (DataRegion region in random.Shuffle(run.Regions))
        {
            await VersionSteps.RollAsync(run, region, ShopPrograms.Current, random);
        }
    }
}
