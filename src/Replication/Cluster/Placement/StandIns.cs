using Replication.Cluster.Placement.Planning;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Presents missing replicas, and those on nodes that have left the catalog, as replicas on dead nodes.
/// </summary>
/// <remarks>Their region is unknown. A missing replica stands in none, or it would let a real one leave that
/// region. A departed one may have been the only one in its region, so it stands in the emptiest region that has a
/// spare node, even if that node is unavailable now.</remarks>
internal sealed class StandIns(PlannerNode[] real, Func<string, NodeId, bool> allows)
{
    private readonly Dictionary<NodeId, string> _regions = real.ToDictionary(node => node.Id, node => node.Region);
    private readonly Dictionary<(NodeId Original, int Slot, string Region), NodeId> _ids = [];
    private readonly Dictionary<NodeId, NodeId> _originals = [];
    private int _lastId;

    /// <summary>Gets the real nodes and the stand-ins.</summary>
    public List<PlannerNode> Nodes { get; } = [.. real];

    /// <summary>Gets the node that an id of the plan stands for; none for a missing replica.</summary>
    public NodeId OriginalOf(NodeId id) => _originals.GetValueOrDefault(id, id);

    public PlannerGroup Complete(PlannerGroup group, int replicas)
    {
        if (group.Nodes.Count >= replicas && group.Nodes.All(_regions.ContainsKey))
        {
            return group;
        }

        ILookup<string, NodeId> known = group.Nodes.Where(_regions.ContainsKey).ToLookup(node => _regions[node]);
        string fullest = known.MaxBy(same => same.Count())?.Key ?? string.Empty;
        string emptiest = Nodes.Where(node => _regions.ContainsKey(node.Id) && !group.Nodes.Contains(node.Id))
            .Where(node => allows(group.Store, node.Id))
            .MinBy(node => known[node.Region].Count())?.Region ?? fullest;
        IEnumerable<NodeId> slots =
            group.Nodes.Concat(Enumerable.Repeat(NodeId.None, Math.Max(0, replicas - group.Nodes.Count)));
        return group with
        {
            Nodes = [.. slots.Select((node, slot) => _regions.ContainsKey(node) ? node
                : IdOf(node, slot, node.IsNone ? PlannerNode.Nowhere : emptiest))],
        };
    }

    private NodeId IdOf(NodeId original, int slot, string region)
    {
        if (!_ids.TryGetValue((original, slot, region), out NodeId id))
        {
            do
            {
                id = new NodeId(++_lastId);
            }
            while (_regions.ContainsKey(id));

            _ids[(original, slot, region)] = id;
            _originals[id] = original;
            Nodes.Add(new PlannerNode(id, region, PlannerNodeState.Dead));
        }

        return id;
    }
}
