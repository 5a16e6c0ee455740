using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Cli.Settings;

/// <summary>What <c>members</c> is told: whom to ask, and what to change.</summary>
internal sealed class MemberSettings
{
    /// <summary>Gets or sets the nodes to ask.</summary>
    public IReadOnlyList<Uri> Endpoints { get; set; } = [];

    /// <summary>Gets or sets the groups; empty for all of the node.</summary>
    public IReadOnlyList<string> Groups { get; set; } = [];

    /// <summary>Gets the nodes that shall vote.</summary>
    public List<ClusterMember> Voters { get; } = [];

    /// <summary>Gets the nodes that shall receive the log and have no vote.</summary>
    public List<ClusterMember> Learners { get; } = [];

    /// <summary>Gets or sets the nodes that shall leave.</summary>
    public IReadOnlyList<NodeId> Removed { get; set; } = [];

    /// <summary>Gets or sets how long a change may take in each group.</summary>
    public TimeSpan Timeout { get; set; } = TimeSpan.FromMinutes(5);

    /// <summary>Gets whether anything shall change.</summary>
    public bool IsChange => Voters.Count + Learners.Count + Removed.Count > 0;
}
