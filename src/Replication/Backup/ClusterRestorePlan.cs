using Replication.Raft.Primitives;

namespace Replication.Backup;

/// <summary>How the members of a new cluster share a restore.</summary>
/// <param name="Id">The <see cref="RestoreOptions.PlanId"/> for every member. Use it for one cluster only.</param>
/// <param name="Backup">The number of the chosen backup.</param>
/// <param name="Shares">What each member restores, in order of node id.</param>
/// <param name="Warnings">What the operator should know before using the data.</param>
public sealed record ClusterRestorePlan(
    string Id, int Backup, IReadOnlyList<RestoreShare> Shares, IReadOnlyList<string> Warnings);

/// <summary>What one member restores.</summary>
/// <param name="NodeId">The member.</param>
/// <param name="Groups">The names of its placed groups and partitions, and of all unplaced groups.</param>
/// <param name="Bytes">The uncompressed size of their backup files. Replicas that it receives later add to that.
/// </param>
public sealed record RestoreShare(NodeId NodeId, IReadOnlyList<string> Groups, long Bytes);
