using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement;

/// <summary>A transport that drops chosen messages, and can report peers as the previous release.</summary>
internal sealed class FilteredPeers(ITransport inner) : DelegatingTransport(inner)
{
    public Func<NodeId, PeerMessage, bool> Drops { get; init; } = (_, _) => false;

    public Func<NodeId, bool> IsOlder { get; init; } = _ => false;

    public override void Send(NodeId receiver, PeerMessage message)
    {
        if (!Drops(receiver, message))
        {
            base.Send(receiver, message);
        }
    }

    public override int ProtocolVersionOf(NodeId peer) =>
        IsOlder(peer) ? PeerMessageCodec.Version : base.ProtocolVersionOf(peer);
}
