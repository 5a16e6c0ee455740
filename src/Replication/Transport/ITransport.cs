using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>Carries messages between the nodes of a cluster. It may lose, delay, duplicate and reorder them, but must
/// not alter them.</summary>
public interface ITransport : IAsyncDisposable
{
    /// <summary>Starts to receive and to dial peers.</summary>
    /// <param name="handler">Receives what arrives.</param>
    /// <param name="cancellationToken">Stops the start.</param>
    /// <returns>Completes when this node can be reached.</returns>
    ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken);

    /// <summary>Queues a message. It must not block or throw: if the queue is full or the peer is not connected, drop
    /// the message.</summary>
    /// <param name="receiver">The receiver.</param>
    /// <param name="message">The message; not changed afterwards.</param>
    /// <remarks>The host calls it on its executor threads.</remarks>
    void Send(NodeId receiver, PeerMessage message);

    /// <summary>Queues messages that should be sent together.</summary>
    /// <param name="receiver">The receiver.</param>
    /// <param name="messages">The messages in order. The span is valid only during the call.</param>
    void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages)
    {
        foreach (PeerMessage message in messages)
        {
            Send(receiver, message);
        }
    }

    /// <summary>Replaces the cluster's members and their addresses. Until the first call, use those with which the
    /// transport was created.</summary>
    /// <param name="members">All members, which may exclude this node. The list does not change afterwards.</param>
    /// <remarks>Calls are sequential, may precede the start, and must not block or throw. Still deliver queued messages
    /// to a removed node. Also accept messages from unknown nodes of the cluster, and send replies while they are
    /// connected, because this node's membership may be out of date.</remarks>
    void SetMembers(IReadOnlyList<ClusterMember> members);

    /// <summary>Gets the protocol version agreed with a peer. The host sends it no message of a later
    /// version.</summary>
    /// <param name="peer">The peer. For this node's own id, return <see cref="PeerMessageCodec.VersionMax"/>;
    /// otherwise the cluster never finishes an upgrade.</param>
    /// <returns>The lower of the two nodes' <see cref="PeerMessageCodec.VersionMax"/>;
    /// <see cref="PeerMessageCodec.Version"/> if it is not known.</returns>
    /// <remarks>Called on executors; never blocks or throws.</remarks>
    int ProtocolVersionOf(NodeId peer);

    /// <summary>Gets whether a peer is connected. While it is not, the host holds back the writes that it would forward
    /// to that peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <returns>True if the state is unknown.</returns>
    /// <remarks>Called on executors; never blocks or throws.</remarks>
    bool IsConnectedTo(NodeId peer) => true;
}

/// <summary>Receives what arrives over a transport. Called on transport threads, concurrently; must not
/// block.</summary>
public interface ITransportHandler
{
    /// <summary>A message arrived from a peer whose identity was checked.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="message">The message.</param>
    void Received(NodeId from, PeerMessage message);

    /// <summary>Messages arrived that should be handled together.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="messages">The messages in order. The span is valid only during the call.</param>
    void Received(NodeId from, ReadOnlySpan<PeerMessage> messages)
    {
        foreach (PeerMessage message in messages)
        {
            Received(from, message);
        }
    }

    /// <summary>The connection to a peer broke. Messages in flight may be lost.</summary>
    /// <param name="peer">The peer.</param>
    void Disconnected(NodeId peer);

    /// <summary>A peer closed its connection to this node, probably because its process ended. Messages in flight to it
    /// may be lost too.</summary>
    /// <param name="peer">The peer.</param>
    void Closed(NodeId peer) => Disconnected(peer);
}
