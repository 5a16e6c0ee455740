using Harness.Operations.Clients;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication;
using Replication.Hosting;

namespace Harness.Operations.Steps;

/// <summary>Steps that change the nodes and replicas on purpose.</summary>
internal static class GrowthSteps
{
    private const int MaxNodes = 6;

    /// <summary>Gets the findings that follow a change of nodes, until a rebalance.</summary>
    public static IReadOnlyList<string> Unbalanced { get; } = ["imbalance", "concentrated-voters"];

    public static Task AddNodeAsync(Deployment run, SplitMix64 random) =>
        GrowAsync(run, random, random.Pick(run.East.Machines).Region);

    public static Task AddRegionAsync(Deployment run, SplitMix64 random) =>
        GrowAsync(run, random, run.NewName("region"));

    /// <summary>Takes a running or a stopped node out of the cluster.</summary>
    public static async Task DrainNodeAsync(Deployment run, SplitMix64 random)
    {
        // The only node of a region first gets a neighbor, because replicas keep their spread over regions.
        Site east = run.East;
        Machine leaving = random.Pick(east.Machines);
        if (east.Machines.Count <= Math.Max(3, run.Replicas.Values.Max()) || !HasNeighbor(east, leaving))
        {
            await AddAsync(east, leaving.Region);
        }

        await RemoveAsync(run, leaving, stopsFirst: random.Flip());
    }

    /// <summary>Sets a store's replica count. If that tolerates no failure, the doctor must correct it.</summary>
    public static async Task ChangeReplicasAsync(Deployment run, SplitMix64 random)
    {
        string store = random.Flip() ? Names.Store : Names.Partitioned;
        int count = random.Next(1, Math.Min(5, run.East.Machines.Count) + 1);
        await run.East.ToolAsync($"store update {store} --replicas {count}");
        run.Replicas[store] = Math.Max(3, count);
        if (count < 3)
        {
            await run.Doctor.ExpectAsync(run.East, "no-fault-tolerance");
        }

        await run.Doctor.FollowAsync(run.East, ["no-fault-tolerance", .. Unbalanced]);
    }

    /// <summary>A mistake: leaves one group with two voters.</summary>
    public static async Task PinGroupAsync(Deployment run, SplitMix64 random)
    {
        IEnumerable<string> demoted = random.Shuffle(await run.East.VotersAsync()).Skip(2)
            .Select(machine => $"{machine.Id}={run.East.UriOf(machine)},region={machine.Region}");
        await run.East.ToolAsync($"members --groups {Names.Log} --learner {string.Join(',', demoted)}");
        await run.Doctor.ExpectAsync(run.East, "pinned-group");
        await run.Doctor.FollowAsync(run.East, ["pinned-group", "no-fault-tolerance"]);
    }

    /// <summary>Fills one disk or all of them into the reserve. A node may be added before they are enlarged.</summary>
    public static async Task FillDiskAsync(Deployment run, SplitMix64 random)
    {
        Machine[] full = random.Flip() ? [random.Pick(run.East.Machines)] : [.. run.East.Machines];
        run.Application.Incidents.Allow(Impact.Outage);
        foreach (Machine machine in full)
        {
            await run.Shell.RunAsync($"fill {machine.Name} 200");
        }

        await run.Doctor.ExpectAsync(run.East, "disk-quota", full.Select(machine => machine.Id));
        if (full.Length == 1)
        {
            await run.Application.AwaitLinkedProgressAsync();
        }

        using ReplicationClient client = new(run.East.ClientOptions("operator"));
        if (run.East.Machines.Count < MaxNodes && random.Flip())
        {
            await RelieveAsync(run, client, full[0]);
        }

        await run.Shell.RunAsync($"rm {string.Join(' ', full.Select(machine => $"{machine.Name}/filler"))}");

        // An emptied node counts as an imbalance only once its next report has reached the controller.
        await Eventually.HoldsAsync("placement", async () => (await client.Cluster.GetPlacementAsync()).Nodes
            .Where(node => node.IsDiskFull).Select(node => $"Node {node.Id} still counts as full.").FirstOrDefault());
        await BalanceAsync(run);
    }

    // No move removes the filler, so the rebalance must do what it can, and then say that the disk is still full.
    private static async Task RelieveAsync(Deployment run, ReplicationClient client, Machine full)
    {
        ClusterPlacement before = await client.Cluster.GetPlacementAsync();
        await AddAsync(run.East, full.Region);
        ProgramResult result = await run.Shell.TryAsync(run.East.CommandOf("rebalance"));
        if (result.ExitCode != 9 || !result.Error.Contains("lacks disk space", StringComparison.Ordinal))
        {
            throw new ViolationException(
                "commands", $"Beside a full disk, 'rebalance' exited with {result.ExitCode}: {result.Error.Trim()}");
        }

        ClusterPlacement after = await client.Cluster.GetPlacementAsync();
        if (before.Groups.Any(group => group.Nodes.Any(node => node.Value == full.Id))
            && !after.Groups.SelectMany(group => group.Nodes).Except(before.Nodes.Select(node => node.Id)).Any())
        {
            throw new ViolationException("placement", $"Node {full.Id} is full, but the new node got no replica.");
        }
    }

    private static async Task GrowAsync(Deployment run, SplitMix64 random, string region)
    {
        await AddAsync(run.East, region);
        await BalanceAsync(run);
        if (run.East.Machines.Count > MaxNodes
            && run.East.Machines.Where(each => each.Id > 0 && HasNeighbor(run.East, each)).ToList() is [_, ..] spare)
        {
            await RemoveAsync(run, random.Pick(spare), stopsFirst: false);
        }
    }

    private static Task BalanceAsync(Deployment run) => run.Doctor.FollowAsync(
        run.East, Unbalanced,
        () => run.East.StartEmptyAsync(run.East.Machines.CountBy(each => each.Region).MinBy(each => each.Value).Key));

    private static async Task AddAsync(Site site, string region)
    {
        await site.ToolAsync($"node add {await site.StartEmptyAsync(region)}");
        await site.UpdateEndpointsAsync();
    }

    private static async Task RemoveAsync(Deployment run, Machine leaving, bool stopsFirst)
    {
        await (stopsFirst ? run.East.StopAsync(leaving) : Task.CompletedTask);
        await run.East.ToolAsync($"node drain {leaving.Id}");
        await run.East.ToolAsync($"node remove {leaving.Id}");
        await (stopsFirst ? Task.CompletedTask : run.East.StopAsync(leaving));
        await run.East.ForgetAsync([leaving]);
        await BalanceAsync(run);
    }

    private static bool HasNeighbor(Site site, Machine machine) =>
        site.Machines.Any(other => other != machine && other.Region == machine.Region);
}
