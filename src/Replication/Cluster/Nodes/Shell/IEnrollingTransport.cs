using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>A transport that reaches nodes by their address, before they have an id.</summary>
internal interface IEnrollingTransport
{
    /// <param name="address">The node's address.</param>
    /// <param name="member">Its id, if it is a member.</param>
    /// <exception cref="ClusterException">This node may not dial that address.</exception>
    ICandidateChannel Dial(Uri address, NodeId member);
}

/// <summary>Calls one address. A refusal is a <see cref="ClusterException"/>, and a failure that may pass is an
/// <see cref="IOException"/>.</summary>
internal interface ICandidateChannel : IDisposable
{
    /// <summary>Refuses an address at which a server replies in another protocol. Silence is no error.</summary>
    Task CheckProtocolAsync(CancellationToken token);

    Task<Candidate> DescribeAsync(CancellationToken token);

    /// <summary>Initializes the empty node to join, and starts it.</summary>
    /// <param name="identity">Its new id, and the directory that it described.</param>
    /// <param name="members">The node itself and its first contacts.</param>
    /// <param name="isDryRun">Whether only to check that the node could run under that id.</param>
    /// <param name="token">Stops the wait.</param>
    Task AssignAsync(
        NodeIdentity identity, IReadOnlyList<ClusterMember> members, bool isDryRun, CancellationToken token);
}

/// <summary>What a node says about itself.</summary>
/// <param name="Identity">On an empty node, the node id is the one in its certificate or its settings, if any.</param>
/// <param name="IsEmpty">Whether its directory has no identity yet.</param>
/// <param name="Self">Its own entry in its directory or its settings, if any.</param>
/// <param name="KnownIds">The nodes that it has met or was configured with.</param>
internal sealed record Candidate(
    NodeIdentity Identity, bool IsEmpty, ClusterMember? Self, IReadOnlyList<NodeId> KnownIds);
