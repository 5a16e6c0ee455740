using Harness.Histories;
using Harness.Regions;
using Harness.Workloads;
using KvProcesses.Workloads;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Testing.Checkers;

namespace Harness.Moves;

/// <summary>Keeps replicas moving: drains a node, takes it back and rebalances. Records each completed move.</summary>
/// <remarks>It takes turns with <see cref="NodesNemesis"/>, whose drains it would cancel.</remarks>
internal sealed class MoveOperator(Region region, SemaphoreSlim turn, Recorder recorder, SplitMix64 random)
{
    private readonly Dictionary<string, IReadOnlyList<NodeId>> _nodes = [];

    private ClusterAdmin Cluster => region.Client.Cluster;

    public async Task RunAsync(CancellationToken stop)
    {
        while (true)
        {
            await turn.WaitAsync(stop);
            try
            {
                await RunRoundAsync(stop);
            }
            catch (Exception error) when (WorkloadClient.IsOfStore(error) && !stop.IsCancellationRequested)
            {
                await Task.Delay(200, stop);
            }
            finally
            {
                turn.Release();
            }
        }
    }

    /// <summary>Takes all nodes back and waits for a whole rebalance.</summary>
    public async Task SettleAsync(CancellationToken token)
    {
        await CancelDrainsAsync(await Cluster.GetPlacementAsync(token), token);
        await Cluster.RebalanceAsync(cancellationToken: token);
    }

    private async Task RunRoundAsync(CancellationToken stop)
    {
        // A fault may have interrupted the previous round.
        ClusterPlacement start = await ObserveAsync(stop);
        await CancelDrainsAsync(start, stop);
        NodeId node = new(region.Driver.Members!.NumberOf(random.Next(0, region.Driver.Nodes.Count) + 1));
        await Cluster.StartDrainAsync(node, stop);
        await FollowAsync(placement => !placement.Groups.Any(group => group.Nodes.Contains(node)), stop);
        await Cluster.CancelDrainAsync(node, stop);
        await Cluster.StartRebalanceAsync(stop);
        await FollowAsync(placement => placement.Moves.Count + placement.Pending.Count == 0, stop);
        await Cluster.CancelRebalanceAsync(stop);
    }

    private Task CancelDrainsAsync(ClusterPlacement placement, CancellationToken token) => Task.WhenAll(
        placement.Nodes.Where(node => node.IsDraining).Select(node => Cluster.CancelDrainAsync(node.Id, token)));

    // A short wait makes the next request cancel moves in progress.
    private async Task FollowAsync(Func<ClusterPlacement, bool> isDone, CancellationToken stop)
    {
        long deadline = Environment.TickCount64 + (random.Next(0, 4) == 0 ? random.Next(0, 500) : 5_000);
        while (!isDone(await ObserveAsync(stop)) && Environment.TickCount64 < deadline)
        {
            await Task.Delay(100, stop);
        }
    }

    private async Task<ClusterPlacement> ObserveAsync(CancellationToken stop)
    {
        ClusterPlacement placement = await Cluster.GetPlacementAsync(stop);
        foreach (GroupPlacement group in placement.IsCurrent ? placement.Groups : [])
        {
            IReadOnlyList<NodeId> before = _nodes.GetValueOrDefault(group.Group, group.Nodes);
            foreach ((NodeId from, NodeId to) in before.Except(group.Nodes).Zip(group.Nodes.Except(before)))
            {
                recorder.Add(new HistoryEvent
                {
                    Type = HistoryEventType.Info,
                    Process = HistoryValue.FromText("operator"),
                    F = MoveCheck.Move,
                    Key = HistoryValue.FromText(group.Group),
                    Value = HistoryValue.FromList(from.Value, to.Value),
                });
            }

            _nodes[group.Group] = group.Nodes;
        }

        return placement;
    }
}
