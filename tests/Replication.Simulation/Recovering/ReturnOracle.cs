using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Simulation.Recovering;

/// <summary>Checks cancels, and what the nodes that return say about their data.</summary>
internal sealed class ReturnOracle(RecoveryWorld world)
{
    // By node: the first recovery that held a replica while it refused the node, and the last cancel that admitted it.
    private readonly Dictionary<NodeId, long> _heldAt = [];
    private readonly Dictionary<NodeId, long> _admittedAt = [];
    private readonly Dictionary<(NodeId, GroupId), long[]> _applied = [];

    public int Cancels => _admittedAt.Values.Distinct().Count();

    public int Stops { get; private set; }

    /// <summary>Notes what a node has applied when it is lost.</summary>
    public void Losing(RecoveryProcess process)
    {
        foreach (RecoveryReplica replica in process.Node.IsWitness ? [] : process.Hosted.All)
        {
            _applied[(process.Id, replica.Record.Id)] = [.. replica.Values];
        }
    }

    public void Admitted(IEnumerable<NodeId> nodes, long number)
    {
        foreach (NodeId node in nodes)
        {
            _admittedAt[node] = Math.Max(number, _admittedAt.GetValueOrDefault(node));
        }
    }

    /// <summary>No cancel may follow a recovery that has held a replica, in whichever order the nodes act.</summary>
    public void CheckHolds()
    {
        foreach (RecoveryProcess process in world.Running.Where(each => each.Progress.IsUnfinished))
        {
            Term hold = RecoveryTerms.HoldOf(process.Progress.Number);
            if (process.Progress.Refused.Any(node => !_heldAt.ContainsKey(node))
                && process.Hosted.All.Any(replica => replica.Group.Raft.CurrentTerm == hold))
            {
                process.Progress.Refused.ToList().ForEach(node => _heldAt.TryAdd(node, process.Progress.Number));
            }
        }

        foreach ((NodeId node, long cancel) in _admittedAt)
        {
            if (_heldAt.TryGetValue(node, out long held) && held < cancel)
            {
                world.Violate("cancel-after-hold", $"recovery {held} holds replicas, but node {node} is admitted");
            }
        }
    }

    /// <summary>A node must name every group in which it has applied a write that the survivors lack.</summary>
    public void Stopped(RecoveryProcess process, LossStop stop)
    {
        Stops++;
        foreach (GroupRecord group in process.Replicas)
        {
            long[] applied = _applied.GetValueOrDefault((process.Id, group.Id), []);
            IEnumerable<long> kept =
                world.Survivors.SelectMany(node => node.Process?.Hosted.Find(group.Id)?.Values ?? []);
            if (applied.Except(kept).Any() && stop.WritesBeyondCut?.Contains(group.Name) != true)
            {
                world.Violate("writes-beyond-cut", $"node {process.Id} does not report its writes in {group.Name}");
            }
        }
    }
}
