using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Testing.Conformance;

/// <summary>A network that a <see cref="TransportSuite"/> tries.</summary>
/// <param name="Members">The nodes that there can be, with the numbers from 1 on, and where each is reached.</param>
/// <param name="Create">Makes the transport of a node, not started, that knows some of the members at first, itself
/// among them. It is asked for a node again after that one's transport was disposed.</param>
public sealed record TransportNetwork(
    IReadOnlyList<ClusterMember> Members, Func<NodeId, IReadOnlyList<ClusterMember>, ITransport> Create);
