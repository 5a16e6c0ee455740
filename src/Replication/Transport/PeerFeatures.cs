using Replication.Cluster.Levels;
using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>What a node's release supports, by its peer protocol. An unreachable node counts as release 0.1.</summary>
internal static class PeerFeatures
{
    public static bool Supports(this ITransport transport, NodeId node, Feature feature) =>
        transport.ProtocolVersionOf(node) >= FormatLevels.RowOf(feature).Protocol;

    public static bool Supports(this ITransport transport, NodeId node, ClusterLevel level) =>
        transport.LevelOf(node) >= level;

    public static bool SupportsFormat(this ITransport transport, NodeId node, int groupFormat) =>
        transport.ProtocolVersionOf(node) >= FormatLevels.ProtocolOf(groupFormat);

    public static ClusterLevel LevelOf(this ITransport transport, NodeId node) =>
        FormatLevels.LevelAt(transport.ProtocolVersionOf(node));
}
