using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>What a node's release supports, by its peer protocol. An unreachable node counts as the previous release.
/// </summary>
internal static class PeerLevels
{
    public static ClusterLevel LevelOf(this ITransport transport, NodeId node) =>
        FormatLevels.LevelAt(transport.ProtocolVersionOf(node));

    public static bool Supports(this ITransport transport, NodeId node, Feature feature) =>
        transport.LevelOf(node).Allows(feature);

    /// <summary>Tells whether a connected peer's release lacks a level.</summary>
    /// <remarks>The second test rules out a connection that ended while its version was read.</remarks>
    public static bool IsOlderThan(this ITransport transport, NodeId peer, ClusterLevel level) =>
        transport.IsConnectedTo(peer) && transport.LevelOf(peer) < level && transport.IsConnectedTo(peer);
}
