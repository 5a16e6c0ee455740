using System.Collections.Concurrent;
using Replication.Cluster.Levels.Gates;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Cluster.Levels.Legacy.Shell;

/// <summary>Knows which nodes have left release 0.2 for good, because the cluster has a record or they hold an
/// upgraded store or log. Thread-safe.</summary>
/// <param name="groups">A live view of the host's groups.</param>
/// <param name="transport">Tells the versions of connected nodes.</param>
/// <param name="level">The cluster's level.</param>
internal sealed class UpgradedNodes(IEnumerable<HostedGroup> groups, ITransport transport, NodeLevel level)
{
    // Whether each node ran release 0.3 when it was last seen.
    private readonly ConcurrentDictionary<NodeId, bool> _wasNew = new();

    /// <summary>Gets whether the cluster is about to get its record.</summary>
    public bool ExpectsRecord => level.IsOpening || level.IsFounding;

    /// <summary>Finds a member of a group that is not known to be upgraded; null if all are.</summary>
    public NodeId? FindMissing(HostedGroup group) => level.OfNewGroups.Allows(Feature.Record)
        ? null
        : group.Client.Status.Raft.Membership.Members
            .Where(member => !Includes(member.Id)).Select(member => (NodeId?)member.Id).FirstOrDefault();

    // Only a running group has links.
    private static bool IsUpgraded(HostedGroup group) =>
        group is { Links: not null, Gate.Format: >= GroupFormat.Upgraded };

    private bool Includes(NodeId node)
    {
        int version = transport.ProtocolVersionOf(node);
        bool isConnected = version > PeerMessageCodec.Version;
        if (isConnected)
        {
            _wasNew[node] = version >= FormatLevels.ProtocolOf(GroupFormat.Upgraded);
        }

        // An older node can be added as a learner, which the leader ignores and never promotes.
        bool isNew = _wasNew.GetValueOrDefault(node);
        return groups.Where(IsUpgraded).Any(group => group.Client.Status.Raft.Membership.Find(node) is { } member
            && (isNew || (member.Votes && !isConnected)));
    }
}
