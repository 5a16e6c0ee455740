using Replication.Cluster.Levels;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Founding;

/// <summary>Decides the next step of a bootstrap from the states of all members.</summary>
/// <remarks>A node is prepared only while no member has run, and started only when no member is empty. So an empty
/// node beside a running one has lost its data, whereas a prepared one was left by an interrupted bootstrap.</remarks>
internal static class BootstrapRules
{
    /// <summary>Returns the empty nodes, which are to be prepared, or else the nodes to be started.</summary>
    /// <exception cref="ReplicationException">The cluster must not be founded.</exception>
    public static ObservedNode[] Next(IReadOnlyList<ObservedNode> nodes)
    {
        ObservedNode[] waiting = [.. nodes.Where(node => node.Waiting is not null)];
        ObservedNode[] empty = [.. waiting.Where(node => !node.Waiting!.Prepared)];
        if (empty.Length > 0 && nodes.FirstOrDefault(node => node.Waiting is null) is { } running)
        {
            throw new ReplicationException(
                $"The cluster already exists on node {running.Id}, but these nodes have no data: "
                + $"{string.Join(", ", empty.Select(node => node.Id))}. Add a new node with 'replication node add "
                + "ADDRESS'; listing it in Members is not enough. If a member is empty, check its data directory, or "
                + "run 'replication node replace ID ADDRESS'. If a majority is lost, first run 'replication recover'.");
        }

        foreach (ObservedNode node in waiting)
        {
            (BootstrapState first, BootstrapState own) = (waiting[0].Waiting!, node.Waiting!);
            if (own.ClusterId != first.ClusterId || !own.Members.Equals(first.Members))
            {
                throw new ReplicationException(
                    $"ClusterName and Members must be equal on all nodes. {Describe(first)} {Describe(own)}");
            }

            if (nodes.FirstOrDefault(other => other.Id == node.Id && !own.Equals(other.Waiting)) is { } twin)
            {
                throw new ReplicationException(
                    $"{node.Address} and {twin.Address} both have NodeId {node.Id}. Give each node its own id.");
            }

            if (own.Members.FirstOrDefault(member => nodes.All(other => other.Id != member.NodeId)) is { } missing)
            {
                throw new ReplicationException(
                    $"Node {missing.NodeId} was not found at {missing.Address}. Correct Members or the endpoints.");
            }
        }

        return empty.Length > 0 ? empty : waiting;
    }

    /// <summary>Gets the level to found the cluster at; none leaves it to the nodes, as after <c>init</c>.</summary>
    /// <param name="allowed">Each member's level; null if it is unknown.</param>
    public static ClusterLevel LevelOf(IReadOnlyCollection<ClusterLevel?> allowed) =>
        allowed.Contains(null) ? ClusterLevel.None : allowed.Min() ?? ClusterLevel.None;

    private static string Describe(BootstrapState state) =>
        $"Node {state.NodeId} has cluster {state.ClusterId} and members {state.Members}.";
}

/// <summary>What a node reported.</summary>
/// <param name="Address">Where it responded.</param>
/// <param name="Id">Its node id.</param>
/// <param name="Waiting">Its state; null if it is running.</param>
internal sealed record ObservedNode(Uri Address, int Id, BootstrapState? Waiting);
