using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Workloads;
using Replication;

namespace Harness.Disasters.Steps;

/// <summary>Steps that lose, isolate or slow one site, which returns with its data.</summary>
internal static class OutageSteps
{
    // Longer than the default lease.
    private const int OutageSeconds = 14;

    /// <summary>Loses all or most nodes of a primary that is ahead of its standby, and imports the lost writes.
    /// </summary>
    public static async Task LosePrimaryAsync(ShopDeployment run, SplitMix64 random)
    {
        DataRegion lost = run.Primary;
        run.Network.CutLine();
        await run.Customers.AwaitOrdersAsync(lost, count: 10);
        Machine[] machines = random.Shuffle(lost.Site.Machines);
        await lost.CrashAsync(machines.Length > 1 && random.Flip() ? machines[1..] : machines);
        run.Network.Heal(resets: true);
        await Roles.AwaitFailoverAsync(run);
        await lost.RestartAsync();
        await Roles.FailBackAndImportAsync(run, random);
    }

    public static async Task IsolatePrimaryAsync(ShopDeployment run, SplitMix64 random)
    {
        run.Network.Isolate(run.Primary.Name);
        await Roles.AwaitFailoverAsync(run);
        run.Network.Heal(resets: random.Flip());
        await Roles.FailBackAndImportAsync(run, random);
    }

    public static async Task LoseStandbyAsync(ShopDeployment run)
    {
        await run.Standby.CrashAsync();
        await RideOutAsync(run);
        await run.Doctor.ExpectAsync(run.Primary.Site, "unreachable-cluster");
        await run.Standby.RestartAsync();
    }

    public static async Task LoseArbiterAsync(ShopDeployment run)
    {
        await run.Arbiter.CrashAsync(run.Arbiter.Machines);
        await RideOutAsync(run);
        await run.Doctor.ExpectAsync(run.Primary.Site, "standby-problem");
        await run.Arbiter.StartAsync(run.Arbiter.Machines[0]);
    }

    /// <summary>Isolates the standby or the arbiter, or cuts only the line between the regions.</summary>
    public static async Task IsolateOtherAsync(ShopDeployment run, SplitMix64 random)
    {
        if (random.Pick([run.Standby.Name, Network.North, null]) is { } site)
        {
            run.Network.Isolate(site);
        }
        else
        {
            run.Network.CutLine();
        }

        await RideOutAsync(run);
        run.Network.Heal(resets: random.Flip());
    }

    /// <summary>A very slow primary may lose its lease.</summary>
    public static async Task SlowSiteAsync(ShopDeployment run, SplitMix64 random)
    {
        string site = random.Pick([Network.East, Network.West, Network.North]);
        run.Network.Slow(site, TimeSpan.FromMilliseconds(random.Pick([200, 500, 900, 1500, 3000])));
        await run.Shell.RunAsync($"sleep {OutageSeconds}");
        run.Network.Heal(resets: false);
        await Roles.ReuniteAsync(run);
    }

    // The primary must keep its lease.
    private static async Task RideOutAsync(ShopDeployment run)
    {
        DateTimeOffset began = DateTimeOffset.UtcNow;
        await run.Shell.RunAsync($"sleep {OutageSeconds}");
        await run.Customers.AwaitOrdersAsync(run.Primary);
        if (run.Ledger.Writes.FirstOrDefault(write => write.Began > began && write.Region == run.Primary.Name
            && write.Detail.StartsWith(nameof(NotPrimaryException), StringComparison.Ordinal))
            is { } refused)
        {
            throw new ViolationException("availability", $"The primary refused {refused}: {refused.Detail}");
        }
    }
}
