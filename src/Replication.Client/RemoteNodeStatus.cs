using Replication.Raft.Primitives;

namespace Replication;

/// <summary>What one node reports about itself.</summary>
public sealed record RemoteNodeStatus
{
    /// <summary>Gets the node's id.</summary>
    public required NodeId Node { get; init; }

    /// <summary>Gets why the node has failed; null if it has not.</summary>
    public required string? Fault { get; init; }

    /// <summary>Gets the time since the node started.</summary>
    public required TimeSpan Uptime { get; init; }

    /// <summary>Gets the advertised addresses of the members that the node knows.</summary>
    public required IReadOnlyDictionary<NodeId, Uri> Members { get; init; }

    /// <summary>Gets the groups that the node hosts.</summary>
    public required IReadOnlyList<RemoteGroupStatus> Groups { get; init; }
}
