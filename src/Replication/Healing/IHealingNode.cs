using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Healing;

/// <summary>What a <see cref="Healer"/> sees of its node, and what it can do there. No call blocks.</summary>
internal interface IHealingNode
{
    NodeId Id { get; }

    /// <summary>Gets the node's groups, in any order.</summary>
    IEnumerable<GroupId> Groups { get; }

    ITransport Transport { get; }

    /// <summary>Gets whether the disk is below its reserve.</summary>
    bool IsDiskFull { get; }

    FlushSummary ReadFlushes(Instant now);

    /// <summary>Gets the status as of the group's last turn; null if the group was removed.</summary>
    GroupStatus? StatusOf(GroupId group);

    /// <inheritdoc cref="IPlacementPolicy.AllowsPlacement"/>
    bool AllowsPlacement(string group, NodeId peer);

    /// <summary>Names a placed group that needs a node's address or region; null if there is none.</summary>
    string? GroupThatNeeds(NodeId peer);

    /// <summary>Posts a proposal to a group.</summary>
    void Propose(GroupId group, Proposal proposal);

    void TransferLeadership(GroupId group, NodeId target);
}
