using Replication.Cluster.Levels;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Placement;

/// <summary>A transport that drops chosen messages, and can report peers as release 0.2.</summary>
internal sealed class FilteredPeers(ITransport inner) : DelegatingTransport(inner)
{
    public Func<NodeId, PeerMessage, bool> Drops { get; init; } = (_, _) => false;

    public Func<NodeId, bool> IsOlder { get; init; } = _ => false;

    public int OlderVersion { get; init; } = FormatLevels.RowOf(Feature.Catalog).Protocol;

    public override void Send(NodeId receiver, PeerMessage message)
    {
        if (!Drops(receiver, message))
        {
            base.Send(receiver, message);
        }
    }

    public override int ProtocolVersionOf(NodeId peer) => IsOlder(peer) ? OlderVersion : base.ProtocolVersionOf(peer);
}
