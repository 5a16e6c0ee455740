using System.Collections.Concurrent;
using System.Collections.Frozen;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Transport.InMemory;

/// <summary>A node's end of an in-memory network: a bounded queue, emptied on the thread pool by one worker at a
/// time.</summary>
/// <remarks>As with sockets it finds only members and those who call; everybody until members are named.</remarks>
internal sealed class InMemoryTransport(InMemoryNetwork network, NodeId nodeId) : ITransport, IThreadPoolWorkItem
{
    private const int QueuedMax = 100_000;
    private readonly ConcurrentQueue<Arrival> _arrivals = new();
    private readonly ConcurrentDictionary<NodeId, bool> _callers = new();
    private volatile FrozenSet<NodeId>? _members;
    private ITransportHandler? _handler;
    private int _count;
    private int _isDraining;

    /// <summary>Gets or sets what serves the calls of other hosts.</summary>
    public object? Owner { get; set; }

    /// <summary>Gets the <see cref="Owner"/> of a peer; null if it is down or cut off.</summary>
    public object? OwnerOf(NodeId peer) => network.Reach(nodeId, peer)?.Owner;

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        _handler = handler;
        network.Join(nodeId, this);
        return ValueTask.CompletedTask;
    }

    public void Send(NodeId receiver, PeerMessage message) => Send(receiver, [message]);

    public void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages)
    {
        if (_members is not { } members || members.Contains(receiver) || _callers.ContainsKey(receiver))
        {
            network.TryDeliver(nodeId, receiver, messages);
        }
    }

    public void SetMembers(IReadOnlyList<ClusterMember> members) =>
        _members = members.Select(member => member.NodeId).ToFrozenSet();

    public int ProtocolVersionOf(NodeId peer) => PeerMessageCodec.VersionMax;

    public ValueTask DisposeAsync()
    {
        network.Leave(nodeId, this);
        return ValueTask.CompletedTask;
    }

    public void PeerLost(NodeId peer)
    {
        _callers.TryRemove(peer, out _);
        Enqueue(new Arrival(peer, null));
    }

    public bool TryEnqueue(NodeId from, ReadOnlySpan<PeerMessage> messages)
    {
        if (Volatile.Read(ref _count) >= QueuedMax)
        {
            return false;
        }

        if (!_callers.ContainsKey(from))
        {
            _callers.TryAdd(from, true);
        }

        Enqueue(new Arrival(from, messages.ToArray()));
        return true;
    }

    public void Execute()
    {
        // The flag falls before the last look: what is queued after that look starts a worker of its own.
        do
        {
            while (_arrivals.TryDequeue(out Arrival arrival))
            {
                Interlocked.Add(ref _count, -arrival.Count);
                Deliver(arrival);
            }

            Volatile.Write(ref _isDraining, 0);
            Interlocked.MemoryBarrier();
        }
        while (!_arrivals.IsEmpty && Interlocked.Exchange(ref _isDraining, 1) == 0);
    }

    private void Enqueue(Arrival arrival)
    {
        Interlocked.Add(ref _count, arrival.Count);
        _arrivals.Enqueue(arrival);
        if (Interlocked.Exchange(ref _isDraining, 1) == 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    private void Deliver(Arrival arrival)
    {
        if (arrival.Messages is null)
        {
            _handler?.Disconnected(arrival.From);
        }
        else
        {
            _handler?.Received(arrival.From, arrival.Messages);
        }
    }

    private readonly record struct Arrival(NodeId From, PeerMessage[]? Messages)
    {
        public int Count => Messages?.Length ?? 0;
    }
}
