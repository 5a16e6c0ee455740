using Replication.Cluster.Record;
using Replication.Groups;
using Replication.Raft;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Declaring;

/// <summary>Restarts nodes with versions that add and drop declarations, and checks that each name gets one history.
/// </summary>
internal sealed class Deployments(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private const int LateFounder = 3;

    private readonly RandomStream _random = new(cluster.Config.Seed, RandomPurpose.Placement, 50);
    private readonly HashSet<(int Node, int Group)> _declared = [];
    private readonly HashSet<int> _founded = [];
    private CatalogState _catalog = CatalogState.Empty;
    private bool _isLateAway = cluster.Config.HasLateFounder;

    private SimulatedGroup[] Groups => cluster.Placement!.Roster.Groups;

    /// <summary>Tells whether a node's present version declares a group. The first one is in every version.</summary>
    public bool Declares(int node, SimulatedGroup group) => group == Groups[0]
        || _declared.Contains((node, group.Index)) || (node == LateFounder && cluster.Config.HasLateFounder);

    /// <summary>Tells whether a founder has yet to be installed.</summary>
    public bool IsAway(int node) => node == LateFounder && _isLateAway && !cluster.Workload.IsStopped;

    /// <summary>Tells whether a node holds the gate, as for a dormant group. Node 2 sometimes does until a deploy.
    /// </summary>
    public bool Holds(SimulatedNode node) =>
        node is { Number: 2, Boots: 0 } && !cluster.Config.HasLateFounder && cluster.Config.Seed % 4 == 0;

    public void Step()
    {
        SimulatedGroup? open = Groups.FirstOrDefault(group => _catalog.Find(group.Name) is null);
        if (cluster.Workload.IsStopped && open is null)
        {
            return;
        }

        if (Holds(cluster.Nodes[1]) && cluster.Now > 0)
        {
            // The last group then has a history before the gate, which the catalog's leader may not know of.
            Deploy(cluster.Nodes[_declared.Count == 0 ? 0 : _declared.Count == 1 ? 2 : 1], Groups[^1]);
        }
        else if (cluster.Groups[^1].Oracle.Members.Committed.Members is var nodes && _catalog.HasRecord
            && (nodes.Count > 3 || cluster.Now > 20_000 * Millisecond) && (open is not null || _random.Chance(0.15)))
        {
            for (int count = 1 + _random.Below(2); count > 0; count--)
            {
                Deploy(cluster.Node(nodes[_random.Below(nodes.Count)].Id), open ?? Groups[^1]);
            }
        }

        SimulatedCallback.After(cluster, _random.LogBetween(500, 5_000) * Millisecond, Step);
    }

    /// <summary>A node's catalog has changed.</summary>
    public void Applied(CatalogState catalog)
    {
        foreach (CatalogChange change in catalog.Changes.Skip(_catalog.Changes.Count).Where(c => c.Group.IsSeeded))
        {
            cluster.Write($"catalog seeds {change.Group.Name} with {change.Seed}");
            cluster.Probes.Reached(Probe.GroupSeeded);
            if (cluster.Group(change.Group.Id) is var group && _founded.Contains(group.Index))
            {
                group.Oracle.Violate("one-history", "the catalog seeds a group that has a log");
            }
        }

        _catalog = catalog.Changes.Count > _catalog.Changes.Count ? catalog : _catalog;
    }

    /// <summary>A node appends the first entry of a group, with members if it is a seed.</summary>
    public void Began(SimulatedGroup group, int node, LogId id, Membership? members)
    {
        Membership? seed = _catalog.Find(group.Name) is { Group.IsSeeded: true } change ? change.Seed : null;
        if (seed is null ? _catalog.HasRecord && _catalog.Find(group.Name) is null
            : id != FoundCommand.SeedId || !seed.Equals(members))
        {
            group.Oracle.Violate("one-history", $"node {node} begins a log with {id}, which the catalog did not decide");
        }

        _founded.Add(group.Index);
    }

    public bool IsSeed(SimulatedGroup group, long index) =>
        index == 1 && _catalog.Find(group.Name) is { Group.IsSeeded: true };

    private void Deploy(SimulatedNode node, SimulatedGroup group)
    {
        if (!node.IsAlive)
        {
            return;
        }

        bool adds = _declared.Add((node.Number, group.Index)) || !_declared.Remove((node.Number, group.Index));
        cluster.Write($"{node.Number} is deployed {(adds ? "with" : "without")} {group.Name}");
        node.Kill();
        node.StartAt(cluster.Now + (_random.LogBetween(10, 1_000) * Millisecond));
        if (_isLateAway && _random.Chance(0.6))
        {
            // It starts the group on the cluster's founders, just as the catalog decides about it.
            _isLateAway = false;
            cluster.Nodes[LateFounder - 1].StartAt(cluster.Now + (_random.LogBetween(10, 1_000) * Millisecond));
        }
    }
}
