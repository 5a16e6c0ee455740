using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>The refusals of node changes, with or without the record.</summary>
internal static class NodeErrors
{
    private static readonly TimeSpan MaxPatience = TimeSpan.FromMinutes(1);

    /// <summary>Gets how long a call waits for a new node to respond.</summary>
    public static TimeSpan Limited(TimeSpan patience) => patience < MaxPatience ? patience : MaxPatience;

    public static ClusterException Refusal(string message) => new(ClusterError.Refused, message);

    /// <summary>Tells whether the handshake with a node keeps failing, so that waiting for it is pointless.</summary>
    /// <remarks>The first failure may be an old one, and the node's other address may still work.</remarks>
    public static bool IsRefused(ITransport network, NodeId node, TimeSpan waited) =>
        waited >= TimeSpan.FromSeconds(3) && (network as IPeerOutages)?.OutageOf(node) is { IsRefused: true };

    public static ClusterException Silent(ClusterMember node, ITransport network) => Refusal(
        (network as IPeerOutages)?.OutageOf(node.NodeId) switch
        {
            { IsRefused: true, Reason: { } reason } =>
                $"The handshake with node {node.NodeId} at {node.Address} failed: {reason.TrimEnd('.')}.",
            { Reason: { } reason } => $"Node {node.NodeId} does not respond at {node.Address}: {reason.TrimEnd('.')}.",
            _ => $"Node {node.NodeId} does not respond at {node.Address}. Its log says why a connection is refused.",
        }
        + " Add an empty node with 'replication node add ADDRESS'; one with a chosen id needs 'replication init --join "
        + "true'.");

    public static QuorumUnavailableException Late(ClusterMember node, bool isConnected) => new(
        $"Node {node.NodeId} at {node.Address.Authority} "
            + (isConnected ? "is still catching up." : "is not connected. If it runs, its log says why.")
            + " The change continues when it can; repeat the call to wait for it. To give the node up, run "
            + $"'replication node remove {node.NodeId}'.",
        RejectReason.NoQuorum, NodeId.None);

    public static ClusterException Full() =>
        Refusal($"The cluster has its limit of {Membership.MembersMax} nodes. Remove one first.");

    public static ClusterException TooFew(NodeId node, string subject) => Refusal(
        $"Without node {node}, {subject} would have too few voters with data to commit a write. Add another node "
        + "first.");

    public static ClusterException Unknown(NodeId node, Membership nodes) => new(
        ClusterError.UnknownNode,
        $"Node {node} is not in the cluster. Its nodes are {string.Join(", ", nodes.Ids())}.");

    public static QuorumUnavailableException Unsettled() => new(
        "The catalog has not finished the change of its members. Repeat the call.", RejectReason.NoQuorum, default);

    public static void ThrowIfDifferent(RaftMember? listed, ClusterMember node)
    {
        RaftMember added = node.InGroup();
        if (listed is { } old
            && (old.Address, old.Region, old.HoldsData) != (added.Address, added.Region, added.HoldsData))
        {
            throw Refusal(
                $"Node {old.Id} is already in the cluster, at {old.Address}"
                + (old.Region.Length > 0 ? $" in region '{old.Region}'" : " without a region")
                + ". Add a new node with 'replication node add ADDRESS', which picks an id that was never used. "
                + "To change this one, use 'replication members'. "
                + "If it was added by mistake, remove it first.");
        }
    }

    public static QuorumUnavailableException MembersRefused(
        string subject, IReadOnlyList<RaftMember> next, RejectReason reason, NodeId leader)
    {
        string why = reason switch
        {
            RejectReason.MajorityNotActive =>
                "no majority of the new voters is reachable, so the group would become unavailable",
            RejectReason.CopyRuleUnmet => "they could not satisfy the commit rule of the group",
            RejectReason.WitnessCantTurn =>
                "a member cannot change to or from a witness; remove the node and add a new one",
            _ => $"{reason}",
        };
        return new QuorumUnavailableException(
            $"Cannot change the members of {subject} to {new Membership(next)}: {why}. The current members keep "
                + "running. Fix the cause, then repeat the call.",
            reason,
            leader);
    }
}
