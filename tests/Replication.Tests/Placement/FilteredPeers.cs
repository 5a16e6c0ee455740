using Replication.Cluster.Levels;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Tests.Placement;

/// <summary>A transport that drops chosen messages, and can report peers as release 0.2.</summary>
internal sealed class FilteredPeers(ITransport inner) : ITransport
{
    public Func<NodeId, PeerMessage, bool> Drops { get; init; } = (_, _) => false;

    public Func<NodeId, bool> IsOlder { get; init; } = _ => false;

    public int OlderVersion { get; init; } = FormatLevels.RowOf(Feature.Catalog).Protocol;

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        inner.StartAsync(handler, cancellationToken);

    public void Send(NodeId receiver, PeerMessage message)
    {
        if (!Drops(receiver, message))
        {
            inner.Send(receiver, message);
        }
    }

    public void SetMembers(IReadOnlyList<ClusterMember> members) => inner.SetMembers(members);

    public int ProtocolVersionOf(NodeId peer) => IsOlder(peer) ? OlderVersion : inner.ProtocolVersionOf(peer);

    public ValueTask DisposeAsync() => inner.DisposeAsync();
}
