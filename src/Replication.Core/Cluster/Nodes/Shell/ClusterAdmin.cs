using System.Runtime.CompilerServices;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Shell;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>Adds, replaces and removes a cluster's nodes, and balances its placed replicas. Thread-safe.</summary>
/// <remarks>Every call is idempotent: after a <see cref="QuorumUnavailableException"/> or a cancellation, repeat it at
/// any node. A drain, a rebalance or a recorded node change continues without its caller, so a cancellation token
/// stops only the wait.</remarks>
public sealed class ClusterAdmin
{
    private const int MaxRounds = 5;

    private readonly IClusterCalls _calls;
    private readonly INodeEnrollment _enrollment;
    private readonly MoveWatcher _watcher;

    internal ClusterAdmin(IClusterCalls calls, INodeEnrollment enrollment, TimeProvider time) =>
        (_calls, _enrollment, _watcher) = (calls, enrollment, new(calls, time));

    /// <summary>Adds an empty, waiting node under an id that the cluster has never used.</summary>
    /// <remarks>The node keeps that id in its data directory, so its settings need no change. Placed replicas move to
    /// it in the next rebalance.</remarks>
    /// <param name="address">Where the other nodes reach it.</param>
    /// <param name="region">Its region; by default the one in its own settings.</param>
    /// <param name="priority">Its priority as a leader, from 0; by default the one in its own settings, or 1.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The id of the new node.</returns>
    /// <exception cref="ArgumentException">An argument is invalid.</exception>
    /// <exception cref="ClusterException">No empty node of this cluster responds at that address, or the node lacks
    /// the certificate for its new id.</exception>
    [OverloadResolutionPriority(-1)] // Keeps AddNodeAsync(new(id, address)) unambiguous.
    public Task<NodeId> AddNodeAsync(
        Uri address, string? region = null, int? priority = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        return _enrollment.EnrollAsync(new NewNode(address, default, region, priority).Checked(), cancellationToken);
    }

    /// <summary>Replaces a dead or live node with an empty, waiting one, which gets a new id.</summary>
    /// <remarks>The empty node may have the old one's address and settings, as after the loss of a disk.</remarks>
    /// <param name="node">The node that leaves.</param>
    /// <param name="address">Where the other nodes reach the empty node.</param>
    /// <param name="region">Its region; by default the one in its own settings, or else the old node's.</param>
    /// <param name="priority">Its priority as a leader, from 0; by default the old node's.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The id of the new node, once the old one is removed.</returns>
    /// <exception cref="ArgumentException">An argument is invalid.</exception>
    /// <exception cref="ClusterException">The old node is unknown, its replicas cannot move, or the empty node cannot
    /// be added.</exception>
    public Task<NodeId> ReplaceNodeAsync(
        NodeId node, Uri address, string? region = null, int? priority = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(address);
        NewNode request = new(address, Checked(node), region, priority);
        return _enrollment.EnrollAsync(request.Checked(), cancellationToken);
    }

    /// <summary>Adds a node to the catalog and to the groups that are on every node. It joins as a learner. Learners
    /// are promoted if that gives three or five voters and makes no region's loss worse.</summary>
    /// <remarks>Placed replicas move to the node in the next rebalance.</remarks>
    /// <param name="node">A running node that was initialized to join.</param>
    /// <param name="cancellationToken">Stops the call between two steps.</param>
    /// <exception cref="ArgumentException">The node is a witness, or its description is invalid.</exception>
    /// <exception cref="ClusterException">The node does not respond, its id is taken, or the cluster is full.
    /// </exception>
    public Task AddNodeAsync(ClusterMember node, CancellationToken cancellationToken = default)
    {
        Check(node);
        return _calls.AddAsync(node, cancellationToken);
    }

    /// <summary>Changes addresses, voters or witnesses in a cluster that has only placed stores and logs.</summary>
    /// <remarks>Placed groups keep their nodes, and soon take over a new address, priority or region.</remarks>
    /// <param name="change">The change to the members of the catalog.</param>
    /// <param name="cancellationToken">Stops the call between two steps.</param>
    /// <exception cref="ArgumentException">The resulting members are invalid.</exception>
    /// <exception cref="ClusterException">A node to remove holds replicas, or the cluster has unplaced groups. The
    /// catalog follows those, so change their members instead.</exception>
    public Task ChangeNodesAsync(MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        return _calls.ChangeAsync(change, cancellationToken);
    }

    /// <summary>Moves all placed replicas off a node, which may be dead, and waits until it has none.</summary>
    /// <param name="node">The node.</param>
    /// <param name="progress">Receives the placement up to five times a second.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The placement afterwards.</returns>
    /// <exception cref="ClusterException">The node is unknown, or the drain is blocked or was canceled.</exception>
    public async Task<ClusterPlacement> DrainNodeAsync(
        NodeId node, IProgress<ClusterPlacement>? progress = null, CancellationToken cancellationToken = default)
    {
        await StartDrainAsync(node, cancellationToken).ConfigureAwait(false);
        return await _watcher.WaitAsync(node, progress, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Starts to drain a node, without waiting for the moves.</summary>
    /// <param name="node">The node.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="ClusterException">The node is unknown.</exception>
    public Task StartDrainAsync(NodeId node, CancellationToken cancellationToken = default) =>
        _calls.SetDrainingAsync(Checked(node), true, cancellationToken);

    /// <summary>Lets a node hold replicas again. It gets its share back in the next rebalance.</summary>
    /// <inheritdoc cref="StartDrainAsync"/>
    public Task CancelDrainAsync(NodeId node, CancellationToken cancellationToken = default) =>
        _calls.SetDrainingAsync(Checked(node), false, cancellationToken);

    /// <summary>Removes a node that holds no placed replicas. A learner takes over its vote, if one fits.</summary>
    /// <param name="node">The node. Stop it afterwards.</param>
    /// <param name="cancellationToken">Stops the call between two steps.</param>
    /// <returns>False if the node was not in the cluster.</returns>
    /// <exception cref="ClusterException">The node holds replicas, or the cluster cannot run without it.</exception>
    public async Task<bool> RemoveNodeAsync(NodeId node, CancellationToken cancellationToken = default)
    {
        try
        {
            return await _calls.RemoveAsync(Checked(node), cancellationToken).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException e)
        {
            throw new QuorumUnavailableException(
                $"{e.Message} If node {node} is to stay and is listed as drained, add it again and run "
                    + $"'replication node drain {node} --cancel'.",
                e.Reason, e.Leader);
        }
    }

    /// <summary>Lists the <see cref="ClusterPlacement.Nodes"/>.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public async Task<IReadOnlyList<ClusterNode>> ListNodesAsync(CancellationToken cancellationToken = default) =>
        (await GetPlacementAsync(cancellationToken).ConfigureAwait(false)).Nodes;

    /// <summary>Reads the placement. Without a majority, <see cref="ClusterPlacement.IsCurrent"/> is false.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public async Task<ClusterPlacement> GetPlacementAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            return await _calls.ReadAsync(balance: false, cancellationToken).ConfigureAwait(false);
        }
        catch (ReplicationException e)
            when (e is QuorumUnavailableException or CatalogException { Error: CatalogError.MembersNotReady })
        {
            // Before the catalog is founded, a missing majority shows as members that are not ready.
            return await _calls.ReadStaleAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Tells what a rebalance would do, and changes nothing.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public async Task<RebalancePlan> PlanRebalanceAsync(CancellationToken cancellationToken = default)
    {
        ClusterPlacement placement =
            await _watcher.ReadCurrentAsync(balance: true, cancellationToken).ConfigureAwait(false);
        return new(placement.Pending, placement.Blocked) { WithoutRoom = placement.WithoutRoom };
    }

    /// <summary>Spreads the placed replicas evenly over the reachable nodes, and waits for the moves.</summary>
    /// <inheritdoc cref="WaitForMovesAsync"/>
    /// <exception cref="ClusterException">The remaining moves are blocked, or the rebalance was canceled.</exception>
    public async Task<ClusterPlacement> RebalanceAsync(
        IProgress<ClusterPlacement>? progress = null, CancellationToken cancellationToken = default)
    {
        // A rebalance ends early if it misses a node, such as one that has only just connected.
        for (int round = 1; ; round++)
        {
            await StartRebalanceAsync(cancellationToken).ConfigureAwait(false);
            ClusterPlacement placement = await WaitForMovesAsync(progress, cancellationToken).ConfigureAwait(false);
            if (placement.WasRebalanceCanceled)
            {
                throw new ClusterException(ClusterError.Canceled, "The rebalance was canceled.");
            }

            if (await _watcher.CheckBalanceAsync(cancellationToken).ConfigureAwait(false) is not [var left, ..])
            {
                return placement;
            }

            if (round == MaxRounds)
            {
                throw new ClusterException(
                    ClusterError.Blocked,
                    $"'{left.Group}' did not move to node {left.To}. "
                        + (left.Obstacle ?? "Check that all nodes can reach each other, then rebalance again."));
            }
        }
    }

    /// <summary>Starts a rebalance, without waiting for the moves.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public Task StartRebalanceAsync(CancellationToken cancellationToken = default) =>
        _calls.SetRebalancingAsync(true, cancellationToken);

    /// <summary>Ends a rebalance, and undoes its unfinished moves. Drains and self-healing continue.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    public Task CancelRebalanceAsync(CancellationToken cancellationToken = default) =>
        _calls.SetRebalancingAsync(false, cancellationToken);

    /// <summary>Waits until all drains, a requested rebalance and the moves in progress have finished.</summary>
    /// <param name="progress">Receives the placement up to five times a second.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The placement afterwards.</returns>
    /// <exception cref="ClusterException">The remaining moves are blocked.</exception>
    public Task<ClusterPlacement> WaitForMovesAsync(
        IProgress<ClusterPlacement>? progress = null, CancellationToken cancellationToken = default) =>
        _watcher.WaitAsync(NodeId.None, progress, cancellationToken);

    internal Task WaitForReplicasAsync(
        string store, int replicas, IProgress<ClusterPlacement>? progress, CancellationToken token) =>
        _watcher.WaitAsync(MoveGoal.Replicas(store, replicas), progress, token);

    internal static NodeId Checked(NodeId node) => node.Value > 0
        ? node
        : throw new ArgumentException($"The node id is {node.Value}; it must be at least 1.", nameof(node));

    internal static void Check(ClusterMember node)
    {
        ArgumentNullException.ThrowIfNull(node);
        if (node.IsWitness)
        {
            throw new ArgumentException(
                $"Node {node.NodeId} is a witness, which holds no replicas. Add it with 'replication members --add'.",
                nameof(node));
        }

        // The constructor checks the id, the priority and the region.
        _ = new Raft.Membership([node.InGroup()]);
    }
}
