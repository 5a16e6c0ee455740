using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>The owner of a data directory. It never changes.</summary>
/// <param name="ClusterId">The cluster; equal on all its nodes.</param>
/// <param name="NodeId">The node.</param>
/// <param name="DirectoryId">The directory's random id. A wiped and reinitialized node has a new one, so its peers
/// refuse it.</param>
public readonly record struct NodeIdentity(Guid ClusterId, NodeId NodeId, Guid DirectoryId);
