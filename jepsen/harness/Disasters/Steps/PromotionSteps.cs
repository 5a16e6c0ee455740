using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>Steps in which the operator changes the primary.</summary>
internal static class PromotionSteps
{
    private const string Failover = "standby failover --force --yes";
    private const int Killed = 137;

    /// <summary>Replaces a primary that runs, and may not reach its standby.</summary>
    public static async Task FailOverAsync(ShopDeployment run, SplitMix64 random)
    {
        if (random.Flip())
        {
            run.Network.CutLine();
        }

        await run.Standby.Site.ToolAsync(Failover);
        await Roles.AwaitFailoverAsync(run);
        run.Network.Heal(resets: random.Flip());
        await Roles.FailBackAndImportAsync(run, random);
    }

    /// <summary>Loses the primary while the copy of one store or log is far behind the others.</summary>
    public static async Task FailOverUnevenlyAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion lost = run.Primary;
        string group = random.Pick([ShopPrograms.Store, Names.Log, ShopPrograms.Receipts]);
        string link = group == ShopPrograms.Receipts ? "standby" : run.LinkName;
        await run.Standby.Site.ToolAsync($"link pause {link} --store {group}");
        await run.Customers.AwaitOrdersAsync(lost, count: 20);
        await lost.CrashAsync();
        await Roles.AwaitFailoverAsync(run);
        await lost.RestartAsync();
        LostWrites report = await Roles.FailBackAsync(run);
        foreach (DataRegion region in run.Regions)
        {
            await run.Doctor.FollowAsync(region.Site, ["lagging-link"]);
        }

        await report.ImportAsync(run, random);
    }

    public static async Task InterruptSwitchoverAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion next = run.Standby;
        await InterruptAsync(run, "standby switchover", maxMilliseconds: 3000, random);
        await Roles.ReuniteAsync(run, maySwitchOver: true);
        if (run.Primary != next)
        {
            await Roles.SwitchOverAsync(run);
        }
    }

    public static async Task InterruptFailoverAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion next = run.Standby;
        await InterruptAsync(run, Failover, maxMilliseconds: random.Pick([2000, 13_000]), random);
        await Roles.ReuniteAsync(run);
        if (run.Primary != next)
        {
            await FailOverAsync(run, random);
        }
    }

    public static async Task InterruptFailbackAsync(ShopDeployment run, SplitMix64 random)
    {
        run.Network.Isolate(run.Primary.Name);
        await Roles.AwaitFailoverAsync(run);
        run.Network.Heal(resets: true);
        await run.Doctor.ExpectAsync(run.Standby.Site, "fenced-cluster");

        // The failback could finish, and the primary then stay away for a lease, which would be another step.
        await InterruptAsync(run, "standby failback --yes", maxMilliseconds: 4000, random, sparesPrimary: true);
        await run.Standby.Site.AwaitReadyAsync(run.Standby.Site.Machines);
        await (await LostWrites.SaveAsync(run)).ImportAsync(run, random);
    }

    // Slow lines stretch the command on the standby. The tool is killed within it, and a fault follows at once.
    private static async Task InterruptAsync(
        ShopDeployment run, string command, int maxMilliseconds, SplitMix64 random, bool sparesPrimary = false)
    {
        run.Network.Slow(run.Standby.Name, TimeSpan.FromMilliseconds(150));
        string line = $"cut_short {random.Next(200, maxMilliseconds) / 1000.0} {run.Standby.Site.CommandOf(command)}";
        ProgramResult result = await run.Shell.TryAsync(line);
        run.Interruptions += result.ExitCode == Killed ? 1 : 0;
        if (result.ExitCode != Killed)
        {
            Shell.Require(line, result);
        }

        DataRegion victim = sparesPrimary ? run.Standby : random.Pick(run.Regions);
        switch (random.Next(0, 4))
        {
            case 0:
                run.Network.CutLine();
                break;
            case 1:
                run.Network.Isolate(victim.Name);
                break;
            default:
                await victim.CrashAsync();
                break;
        }

        await run.Shell.RunAsync($"sleep {random.Pick([0, 3, 8, 14])}");
        run.Network.Heal(resets: random.Flip());
        await victim.RestartAsync();
    }
}
