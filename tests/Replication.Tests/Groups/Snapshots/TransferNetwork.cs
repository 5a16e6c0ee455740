using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Groups.Snapshots;

/// <summary>Nodes that send each other snapshots, in one thread under virtual time, over a network that loses, doubles,
/// reorders and alters messages by a seed.</summary>
internal sealed class TransferNetwork(int seed = 1)
{
    private readonly Random _random = new(seed);
    private readonly List<Flight> _flights = [];
    private readonly Dictionary<NodeId, TransferNode> _nodes = [];

    public Instant Now { get; private set; }

    /// <summary>Gets or sets the share of messages that get lost.</summary>
    public double Loss { get; set; }

    /// <summary>Gets or sets the share of messages that arrive twice.</summary>
    public double Doubling { get; set; }

    /// <summary>Gets or sets by how much messages are late at most; they overtake each other.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>Gets or sets the share of chunks with a flipped bit.</summary>
    public double Damage { get; set; }

    public int Damaged { get; private set; }

    /// <summary>Gets or sets whether two nodes can't reach each other.</summary>
    public Func<NodeId, NodeId, bool> IsCut { get; set; } = (_, _) => false;

    /// <summary>Gets each range that was asked for, and when.</summary>
    public List<(Instant At, NodeId By, SnapshotRequest Request)> Requests { get; } = [];

    public TransferNode Add(int id, IFileSystem files, SnapshotSettings settings)
    {
        var node = new TransferNode(this, id, files, settings);
        _nodes.Add(node.NodeId, node);
        return node;
    }

    public void Send(NodeId from, NodeId to, PeerMessage message)
    {
        if (message is SnapshotRequest { Length: > 0 } request)
        {
            Requests.Add((Now, from, request));
        }

        if (_random.NextDouble() < Loss)
        {
            return;
        }

        for (int copies = _random.NextDouble() < Doubling ? 2 : 1; copies > 0; copies--)
        {
            TimeSpan after = TimeSpan.FromMilliseconds(0.5) + (_random.NextDouble() * Delay);
            _flights.Add(new Flight(Now + after, from, to, Damaging(message)));
        }
    }

    /// <summary>Runs until a condition holds.</summary>
    /// <returns>Whether it came to hold within the time.</returns>
    public bool RunUntil(Func<bool> condition, double seconds = 600)
    {
        Instant end = Now + TimeSpan.FromSeconds(seconds);
        while (!condition())
        {
            Instant next = _nodes.Values.Select(node => node.NextEvent)
                .Concat(_flights.Select(flight => flight.At)).Min();
            if (next >= end)
            {
                Now = end;
                return false;
            }

            Now = next > Now ? next : Now;
            Flight[] due = [.. _flights.Where(flight => flight.At <= Now)];
            _flights.RemoveAll(flight => flight.At <= Now);
            foreach (Flight flight in due.Where(flight => !IsCut(flight.From, flight.To)))
            {
                _nodes[flight.To].Receive(flight.From, flight.Message);
            }

            foreach (TransferNode node in _nodes.Values.Where(node => node.NextEvent <= Now))
            {
                node.Run(Now);
            }
        }

        return true;
    }

    public void RunFor(double seconds) => RunUntil(() => false, seconds);

    private PeerMessage Damaging(PeerMessage message)
    {
        if (message is not SnapshotChunk chunk || _random.NextDouble() >= Damage)
        {
            return message;
        }

        Damaged++;
        byte[] bytes = chunk.Bytes.ToArray();
        bytes[_random.Next(bytes.Length)] ^= (byte)(1 << _random.Next(8));
        return new SnapshotChunk(chunk.Group, chunk.File, chunk.Offset, bytes, chunk.Checksum);
    }

    private sealed record Flight(Instant At, NodeId From, NodeId To, PeerMessage Message);
}
