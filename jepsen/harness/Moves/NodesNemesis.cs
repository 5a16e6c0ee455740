using Harness.Drivers;
using Harness.Nemeses;
using Harness.Regions;
using KvProcesses.Workloads;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Harness.Moves;

/// <summary>Wipes a node and replaces it, or removes it and adds it again as an empty node. Then it changes the
/// replica count. Meanwhile it kills and restarts the leader or the new node.</summary>
/// <remarks>Calls time out after seconds and are repeated, so each change is also interrupted.</remarks>
internal sealed class NodesNemesis(Region region, SemaphoreSlim turn) : INemesis
{
    private const int MaxKillDelayMilliseconds = 2_000;
    private int _strikes;
    private Task _change = Task.CompletedTask;

    public string Name => "nodes";

    public bool NeedsNetwork => true;

    public string? Objection { get; private set; }

    private IClusterDriver Driver => region.Driver;

    private ClusterAdmin Cluster => region.Client.Cluster;

    public async Task<bool> PrepareAsync(SplitMix64 random)
    {
        await turn.WaitAsync();
        await Retry.RunAsync("cancel the operator's drains", async token =>
        {
            foreach (ClusterNode node in (await Cluster.ListNodesAsync(token)).Where(node => node.IsDraining))
            {
                await Cluster.CancelDrainAsync(node.Id, token);
            }
        });
        return false;
    }

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        Objection = null;
        int leader = await ClusterView.LeaderAsync(Driver);
        int any = Driver.Nodes[random.Next(0, Driver.Nodes.Count)];
        int victim = leader > 0 && random.Next(0, 3) == 0 ? leader : any;
        bool replaces = _strikes++ % 2 == 0;
        Plan plan = new(
            victim, IdOf(victim), replaces, Replicas: replaces ? 4 : 3, KillsNewNode: random.Next(0, 2) == 0,
            TimeSpan.FromMilliseconds(random.Next(0, MaxKillDelayMilliseconds)));
        _change = ChangeAsync(plan);
        return $"{(replaces ? "wipe and replace" : "remove, wipe and add")} {victim} (id {plan.Old}), "
            + $"kill the {(plan.KillsNewNode ? "new node" : "leader")}, set {plan.Replicas} replicas";
    }

    public async Task<bool> EndAsync()
    {
        try
        {
            await _change;
            return true;
        }
        catch (TimeoutException e)
        {
            Objection = e.Message;
            return false;
        }
        finally
        {
            turn.Release();
        }
    }

    private NodeId IdOf(int node) => new(Driver.Members!.NumberOf(node));

    private async Task ChangeAsync(Plan plan)
    {
        if (!plan.Replaces)
        {
            await Retry.RunAsync($"drain node {plan.Old}", token => Cluster.DrainNodeAsync(plan.Old, null, token));
            await Retry.RunAsync($"remove node {plan.Old}", token => Cluster.RemoveNodeAsync(plan.Old, token));
        }

        await Driver.KillAsync(plan.Node);
        await Driver.WipeAsync(plan.Node);
        await Driver.StartAsync(plan.Node);
        Task enrollment = EnrollAsync(plan);
        await Task.WhenAll(enrollment, KillAsync(plan, enrollment));
        await Retry.RunAsync(
            $"set {plan.Replicas} replicas",
            token => region.Client.UpdateStoreAsync(MoveWorkload.Store, plan.Replicas, null, token));
        await Retry.UntilAsync("read the nodes and replicas that were asked for", async token =>
            await Cluster.GetPlacementAsync(token) is { IsCurrent: true } now
            && now.Nodes.Select(node => node.Id).ToHashSet().SetEquals(Driver.Nodes.Select(IdOf))
            && now.Groups.All(group => group.Nodes.Count == plan.Replicas && !group.Nodes.Contains(plan.Old)));
    }

    private Task EnrollAsync(Plan plan) => Retry.RunAsync($"enroll node {IdOf(plan.Node)}", async token =>
    {
        Uri address = Driver.AddressOf(plan.Node);
        NodeId id = plan.Replaces
            ? await Cluster.ReplaceNodeAsync(plan.Old, address, cancellationToken: token)
            : await Cluster.AddNodeAsync(address, cancellationToken: token);
        Objection = id == IdOf(plan.Node) ? null : $"The empty node got id {id}, not the unused {IdOf(plan.Node)}.";
    });

    // The proxies go by id, and an empty node that restarts may get another one. So the kill waits for the id.
    private async Task KillAsync(Plan plan, Task enrollment)
    {
        while (!File.Exists(Path.Combine(Driver.DataOf(plan.Node), "identity")) && !enrollment.IsCompleted)
        {
            await Task.Delay(20);
        }

        await Task.Delay(plan.KillDelay);
        int node = plan.KillsNewNode ? plan.Node : await ClusterView.LeaderAsync(Driver);
        if (node > 0 && await Driver.KillAsync(node))
        {
            await Driver.StartAsync(node);
        }
    }

    private sealed record Plan(
        int Node, NodeId Old, bool Replaces, int Replicas, bool KillsNewNode, TimeSpan KillDelay);
}
