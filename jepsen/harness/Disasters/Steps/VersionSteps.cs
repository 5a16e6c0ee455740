using Harness.Disasters.Clients;
using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Deploys of the service, which reach either region first, and their rollbacks.</summary>
internal static class VersionSteps
{
    /// <summary>Deploys a feature. If it is there already, it is withdrawn first.</summary>
    public static async Task AddAsync(ShopDeployment run, string feature, SplitMix64 random)
    {
        if (run.East.Site.Release.Features.Contains(feature))
        {
            await RollBackAsync(run, feature, random);
        }

        Release now = run.East.Site.Release;
        await DeployAsync(run, now with { Features = [.. now.Features, feature] }, random);
    }

    public static Task AddStoreAsync(ShopDeployment run, SplitMix64 random) =>
        DeployAsync(run, WithStore(run), random);

    /// <summary>Withdraws a feature. If it is not there, it first reaches one region.</summary>
    public static async Task RollBackAsync(ShopDeployment run, string feature, SplitMix64 random)
    {
        Release now = run.East.Site.Release;
        await (now.Features.Contains(feature)
            ? DeployAsync(run, now with { Features = [.. now.Features.Except([feature])] }, random)
            : TryOutAsync(run, now with { Features = [.. now.Features, feature] }, random));

        // Only a primary creates an index.
        string indexes = await run.Primary.Site.ToolAsync($"index list --store {ShopPrograms.Store} --json");
        if (feature == ShopPrograms.Index
            && Site.Rows(indexes).Any(row => row.GetProperty("name").ValueEquals("shipped")))
        {
            await run.Primary.Site.ToolAsync($"index drop shipped --store {ShopPrograms.Store}");
        }
    }

    public static Task RollBackStoreAsync(ShopDeployment run, SplitMix64 random) =>
        TryOutAsync(run, WithStore(run), random);

    /// <summary>Restarts a region's instances one after another, with orders in between.</summary>
    public static async Task RollAsync(ShopDeployment run, DataRegion region, Release release, SplitMix64 random)
    {
        region.Site.Release = release;
        foreach (Machine machine in random.Shuffle(region.Site.Machines))
        {
            await region.Site.RollAsync([machine]);

            // A restart of the primary's only instance may outlast the lease.
            if (region == run.Primary && region.Ports.Count == 1)
            {
                await Roles.ReuniteAsync(run);
            }

            await run.Customers.AwaitOrdersAsync(run.Primary, count: region == run.Primary ? 10 : 1);
        }
    }

    private static Release WithStore(ShopDeployment run) =>
        run.East.Site.Release with { Stores = [.. run.East.Site.Release.Stores, run.NewName(ShopData.AddedStore)] };

    private static async Task DeployAsync(ShopDeployment run, Release release, SplitMix64 random)
    {
        DataRegion first = random.Pick(run.Regions);
        await RollAsync(run, first, release, random);
        await MaybeSwitchOverAsync(run, random);
        await RollAsync(run, run.OtherThan(first), release, random);
    }

    private static async Task TryOutAsync(ShopDeployment run, Release release, SplitMix64 random)
    {
        DataRegion region = random.Pick(run.Regions);
        Release before = region.Site.Release;
        await RollAsync(run, region, release, random);
        await MaybeSwitchOverAsync(run, random);
        await RollAsync(run, region, before, random);
    }

    private static Task MaybeSwitchOverAsync(ShopDeployment run, SplitMix64 random) =>
        random.Flip() ? Roles.SwitchOverAsync(run) : Task.CompletedTask;
}
