using Harness.Disasters.Checks;
using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Steps that delete a store that has a copy, and later lose the primary.</summary>
internal static class DeletionSteps
{
    /// <summary>The line between the regions may be cut meanwhile, so that the standby never sees the name unused.
    /// </summary>
    public static async Task DeleteAsync(ShopDeployment run, bool recreates, SplitMix64 random)
    {
        (Site primary, string name) = (run.Primary.Site, run.NewName("scratch"));
        await CreateAsync(primary, name, random);
        await PutCopiedAsync(run, name, DeletionCheck.OldKey);
        if (random.Flip())
        {
            run.Network.CutLine();
        }

        await primary.ToolAsync($"store delete {name} --yes");
        DateTimeOffset deleted = DateTimeOffset.UtcNow;
        await (recreates ? CreateAsync(primary, name, random) : Task.CompletedTask);
        run.Network.Heal(resets: random.Flip());
        await (recreates ? PutCopiedAsync(run, name, DeletionCheck.NewKey) : Task.CompletedTask);
        StandbyView.KeptCopy kept = await Eventually.GetAsync(DeletionCheck.Name, async () =>
        {
            StandbyView view = await StandbyView.OfAsync(run.Standby, run.Shell);
            return (Array.Find(view.KeptCopies, copy => copy.Store == name),
                $"{run.Standby.Name} keeps no copy of the deleted '{name}'. It is {view}");
        });
        run.Deletions.Add(new(name, kept.Name, recreates));

        // A copy that still counted would hold up the failover only once its lag had passed the limit.
        TimeSpan rest = deleted + TakeoverCheck.MaxLag - DateTimeOffset.UtcNow;
        await run.Shell.RunAsync($"sleep {Math.Max(0, (int)rest.TotalSeconds + 1)}");
        await Roles.AwaitProtectionAsync(run);
        int waits = run.Takeovers.Waits;
        await OutageSteps.LosePrimaryAsync(run, random);
        if (run.Takeovers.Waits == waits)
        {
            run.Deletions.NoteTakeover();
        }
    }

    private static Task<string> CreateAsync(Site primary, string name, SplitMix64 random) =>
        primary.ToolAsync($"store create {name}{(random.Next(0, 3) == 0 ? " --partitions 2" : "")}");

    // It fails until the store has its copy.
    private static Task PutCopiedAsync(ShopDeployment run, string store, string key) =>
        Eventually.HoldsAsync(DeletionCheck.Name, async () =>
        {
            string command = run.Primary.Site.CommandOf($"put {key} 1 --store {store} --durability geo:standby");
            return await run.Shell.TryAsync(command) is { ExitCode: not 0 } failure
                ? $"'{store}' takes no GeoAcked write: {failure.Error.Trim()}"
                : null;
        });
}
