using System.Collections.Concurrent;
using Replication.Raft.Primitives;
using Replication.Transport.InMemory;

namespace Replication.Hosting;

/// <summary>A network within one process, for tests. Its links can be cut. Thread-safe.</summary>
/// <remarks>Each link delivers messages in order, without copying them.</remarks>
public sealed class InMemoryNetwork
{
    private readonly ConcurrentDictionary<NodeId, InMemoryTransport> _nodes = new();
    private readonly ConcurrentDictionary<(NodeId From, NodeId To), bool> _cuts = new();

    /// <summary>Creates the transport of a node.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>Its transport, to be given to its host.</returns>
    public ITransport CreateTransport(NodeId nodeId) => new InMemoryTransport(this, nodeId);

    /// <summary>Cuts the link from one node to another, in that direction only. Its messages are lost, and both nodes
    /// see a broken connection.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="to">The receiver.</param>
    public void Cut(NodeId from, NodeId to)
    {
        if (_cuts.TryAdd((from, to), true))
        {
            Find(from)?.PeerLost(to);
            Find(to)?.PeerLost(from);
        }
    }

    /// <summary>Cuts a node off, in both directions.</summary>
    /// <param name="nodeId">The node.</param>
    public void Isolate(NodeId nodeId)
    {
        foreach (NodeId other in _nodes.Keys)
        {
            if (other != nodeId)
            {
                Cut(nodeId, other);
                Cut(other, nodeId);
            }
        }
    }

    /// <summary>Restores all links.</summary>
    public void Heal() => _cuts.Clear();

    internal void Join(NodeId nodeId, InMemoryTransport transport)
    {
        if (!_nodes.TryAdd(nodeId, transport))
        {
            throw new InvalidOperationException($"Node {nodeId} is on this network already.");
        }
    }

    internal void Leave(NodeId nodeId, InMemoryTransport transport)
    {
        if (!_nodes.TryRemove(new KeyValuePair<NodeId, InMemoryTransport>(nodeId, transport)))
        {
            return;
        }

        foreach (InMemoryTransport other in _nodes.Values)
        {
            other.PeerLost(nodeId);
        }
    }

    internal bool TryDeliver(NodeId from, NodeId to, ReadOnlySpan<PeerMessage> messages) =>
        !_cuts.ContainsKey((from, to)) && Find(to) is { } receiver && receiver.TryEnqueue(from, messages);

    internal InMemoryTransport? Reach(NodeId from, NodeId to) =>
        _cuts.ContainsKey((from, to)) || _cuts.ContainsKey((to, from)) ? null : Find(to);

    private InMemoryTransport? Find(NodeId nodeId) => _nodes.GetValueOrDefault(nodeId);
}
