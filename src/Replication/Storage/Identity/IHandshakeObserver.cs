using Replication.Raft.Primitives;

namespace Replication.Storage.Identity;

/// <summary>A sign that a node with this cluster's id runs, whether or not it was accepted.</summary>
/// <param name="Node">The node.</param>
/// <param name="Address">Where it says that it is; empty if that is unknown.</param>
/// <param name="IsOtherIncarnation">Whether a restore or a quorum recovery lies between it and this node.</param>
internal sealed record PeerContact(NodeId Node, string Address = "", bool IsOtherIncarnation = false);

/// <summary>What the peer handshake tells and asks the recovery from lost nodes. Thread-safe.</summary>
internal interface IHandshakeObserver
{
    void Contacted(PeerContact contact);

    /// <summary>Writes the notice for a refused node; null while its recovery can be cancelled.</summary>
    byte[]? NoticeFor(NodeId peer, Guid directory);

    /// <summary>Takes a notice from a peer that has passed the checks of the handshake.</summary>
    void Notified(NodeId sender, byte[] notice);
}
