using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement.Planning;

/// <summary>How many placed groups each node leads, of each store and in total.</summary>
internal sealed class LeaderLoads
{
    private readonly Dictionary<(NodeId Node, string Store), int> _ofStore = [];
    private readonly Dictionary<NodeId, int> _totals = [];

    public (int OfStore, int Total) Of(NodeId node, string store) =>
        (_ofStore.GetValueOrDefault((node, store)), _totals.GetValueOrDefault(node));

    public void Add(NodeId node, string store, int leaders = 1)
    {
        (int ofStore, int total) = Of(node, store);
        (_ofStore[(node, store)], _totals[node]) = (ofStore + leaders, total + leaders);
    }

    /// <summary>Tells whether moving a leader evens out its store, or leaves that as even and evens out the totals.
    /// No sequence of such moves returns to where it began.</summary>
    public bool IsEvenedBy(string store, NodeId from, NodeId to)
    {
        var (source, target) = (Of(from, store), Of(to, store));
        int gap = source.OfStore - target.OfStore;
        return gap >= 2 || (gap == 1 && source.Total - target.Total >= 2);
    }
}
