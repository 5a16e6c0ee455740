using System.Text.Json;
using Harness.Operations.Clients;
using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>Steps on the link between the two clusters.</summary>
internal static class LinkSteps
{
    private static readonly string[] OfLinks = ["lagging-link", "stopped-standby"];

    public static async Task CreateAsync(Site east, Site west)
    {
        await west.ToolAsync($"store create {Names.Partitioned} --partitions {Names.Partitions} --replicas 1");
        await ForAllAsync(west, $"link create {Names.Link} --source {east.Endpoints}");
    }

    /// <summary>A mistake: pauses a link, and forgets it.</summary>
    public static async Task PauseAsync(Deployment run, SplitMix64 random)
    {
        await random.Pick(run.Sites).ToolAsync($"link pause {Names.Link} --store {random.Pick(Names.Linked)}");
        Site examined = random.Pick(run.Sites);
        await run.Doctor.ExpectAsync(examined, "lagging-link");
        await run.Doctor.FollowAsync(examined, OfLinks);
    }

    public static async Task SwitchOverAsync(Deployment run, SplitMix64 random)
    {
        run.Application.Incidents.Allow(Impact.Locks);
        await ForAllAsync(run.West!, $"link switchover {Names.Link}");
        await run.Application.AwaitLinkedProgressAsync();
        if (random.Flip())
        {
            await BackupSteps.AwaitBackupAsync(run.Shell);
        }

        await ForAllAsync(run.East, $"link switchover {Names.Link}");
    }

    /// <summary>The primary fails while the standby is behind. It returns, fails back, and becomes the primary again.
    /// </summary>
    public static async Task FailOverAsync(Deployment run, SplitMix64 random)
    {
        (Site east, Site west) = (run.East, run.West!);
        run.Application.Incidents.Allow(Impact.Loss);
        await west.CrashAsync(west.Machines);
        await run.Application.AwaitLinkedProgressAsync();
        await east.CrashAsync(east.Machines);
        await west.StartAsync(west.Machines[0]);
        await run.Doctor.ExpectAsync(west, "lagging-link");
        await ForAllAsync(west, $"link failover {Names.Link} --yes");
        await run.Application.AwaitLinkedProgressAsync();
        foreach (Machine machine in random.Shuffle(east.Machines))
        {
            await east.StartAsync(machine);
        }

        await east.AwaitReadyAsync(east.Machines);
        await run.Doctor.ExpectAsync(east, "lagging-link");
        await run.Doctor.FollowAsync(east, OfLinks);
        await ReadDivergenceAsync(run);
        await ForAllAsync(east, $"link switchover {Names.Link}");
    }

    /// <summary>Makes the standby follow a primary that has begun a new history, if there is a standby.</summary>
    /// <remarks>Only a restore makes the primary forget its links. Otherwise they must find its new nodes unaided.
    /// </remarks>
    public static Task RepairStandbyAsync(Deployment run, bool isRestored) => run.West is null
        ? Task.CompletedTask
        : run.Doctor.FollowAsync(run.West, OfLinks, isRestored ? () => Task.FromResult(run.East.Endpoints) : null);

    private static async Task ForAllAsync(Site site, string command)
    {
        foreach (string store in Names.Linked)
        {
            await site.ToolAsync($"{command} --store {store}");
        }
    }

    private static async Task ReadDivergenceAsync(Deployment run)
    {
        foreach (string store in Names.Linked)
        {
            string file = $"{run.NewName("lost")}.jsonl";
            await run.East.ToolAsync($"link divergence --export {file} --store {store}");
            string changes = await File.ReadAllTextAsync(Path.Combine(run.Shell.Directory, file));
            foreach (JsonElement change in Site.Rows(changes))
            {
                run.Losses.AddListed(store, change.GetProperty(store == Names.Log ? "value" : "key").GetString()!);
            }
        }
    }
}
