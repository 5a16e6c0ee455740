using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Hosting;

/// <summary>Carries messages between the nodes of a cluster; may lose, delay, duplicate and reorder them, never alter
/// them.</summary>
public interface ITransport : IAsyncDisposable
{
    /// <summary>Starts to receive and to dial peers.</summary>
    /// <param name="handler">Receives what arrives.</param>
    /// <param name="cancellationToken">Stops the start.</param>
    /// <returns>Completes when this node can be reached.</returns>
    ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken);

    /// <summary>Hands a message over to be sent. Never blocks or throws: a message that finds a full queue or no
    /// connection is dropped and counted.</summary>
    /// <param name="receiver">The receiver.</param>
    /// <param name="message">The message; not changed afterwards.</param>
    /// <remarks>Called on executors.</remarks>
    void Send(NodeId receiver, PeerMessage message);

    /// <summary>Hands messages over that leave best together; otherwise as one after the other.</summary>
    /// <param name="receiver">The receiver.</param>
    /// <param name="messages">The messages, in order; the memory is lent for the call.</param>
    void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages)
    {
        foreach (PeerMessage message in messages)
        {
            Send(receiver, message);
        }
    }

    /// <summary>Says which nodes belong to the cluster from now on, and where they are. Before the first call it is
    /// those that the transport was made with.</summary>
    /// <param name="members">All of them, this node among them or not; not changed afterwards.</param>
    /// <remarks>
    /// Called on executors, one call at a time, also before the start; never blocks or throws. A node that isn't named
    /// any more still gets what was handed over before. Messages of a node that was never named are received too, and
    /// it can be sent answers while it is connected: this node may be the one that lags.
    /// </remarks>
    void SetMembers(IReadOnlyList<ClusterMember> members);

    /// <summary>Gets the protocol version agreed with a peer. The host sends it no message of a later
    /// version.</summary>
    /// <param name="peer">The peer. For this node's own id, return <see cref="PeerMessageCodec.VersionMax"/>;
    /// otherwise the cluster never finishes an upgrade.</param>
    /// <returns>The version from <see cref="PeerHandshake.Judge"/>; <see cref="PeerMessageCodec.Version"/> if it is
    /// not known.</returns>
    /// <remarks>Called on executors; never blocks or throws.</remarks>
    int ProtocolVersionOf(NodeId peer);

    /// <summary>Gets whether messages to a peer can leave. While they cannot, the host holds back writes that it would
    /// forward to that peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <returns>True if it is not known.</returns>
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

    /// <summary>Messages arrived that are best handled together; otherwise as one after the other.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="messages">The messages, in order; the memory is lent for the call.</param>
    void Received(NodeId from, ReadOnlySpan<PeerMessage> messages)
    {
        foreach (PeerMessage message in messages)
        {
            Received(from, message);
        }
    }

    /// <summary>The way to a peer broke: what was on it may be lost.</summary>
    /// <param name="peer">The peer.</param>
    void Disconnected(NodeId peer);

    /// <summary>A peer closed a connection over which it sent: most likely its process is gone. What was on the way to
    /// it may be lost too.</summary>
    /// <param name="peer">The peer.</param>
    void Closed(NodeId peer) => Disconnected(peer);
}
