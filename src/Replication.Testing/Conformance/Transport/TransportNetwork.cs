using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Testing.Conformance;

/// <summary>The network under a <see cref="TransportSuite"/>.</summary>
/// <param name="Members">The possible nodes, with ids from 1.</param>
/// <param name="Create">Returns a node's transport, not yet started. It gets the members that the node knows at first,
/// including itself. It is called again for a node whose transport was disposed.</param>
public sealed record TransportNetwork(
    IReadOnlyList<ClusterMember> Members, Func<NodeId, IReadOnlyList<ClusterMember>, ITransport> Create);
