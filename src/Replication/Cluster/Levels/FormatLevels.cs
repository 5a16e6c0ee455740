using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Levels;

/// <summary>The table of what each <see cref="ClusterLevel"/> needs and allows.</summary>
internal static class FormatLevels
{
    /// <summary>Gets the format that stores and logs take at a level.</summary>
    public static int GroupFormatOf(ClusterLevel level) => RowOf(level).GroupFormat;

    /// <summary>Tells whether a node runs a release that supports a level. An unreachable one does not.</summary>
    public static bool Supports(this ITransport transport, NodeId node, ClusterLevel level) =>
        transport.ProtocolVersionOf(node) >= RowOf(level).Protocol;

    private static (int Protocol, int GroupFormat) RowOf(ClusterLevel level) => level switch
    {
        ClusterLevel.None or ClusterLevel.First => (1, GroupFormat.First),
        ClusterLevel.Revisions => (5, GroupFormat.Revisions),
        ClusterLevel.Placement => (6, GroupFormat.Upgraded),
        ClusterLevel.Record => (7, GroupFormat.Recorded),
        _ => throw new ArgumentOutOfRangeException(nameof(level), level, "The level is unknown."),
    };
}
