using Replication.Cluster.Levels;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Runs the calls of <see cref="ClusterAdmin"/> on a host. Thread-safe.</summary>
internal sealed class ClusterCalls(
    CatalogContext host, HostPlacement placement, PlacementDescription description, NodeChanges changes,
    NodeIntents intents, DormantCheck dormant, CatalogWaits waits, CatalogClient client) : IClusterCalls
{
    /// <summary>Gets whether this node knows that it is in the cluster, and is no witness.</summary>
    public bool IsDataNode => changes.Nodes.Find(host.Self) is { HoldsData: true };

    /// <summary>Gets this node's copy of the placement; null if it knows no placed group.</summary>
    /// <param name="plans">Whether to plan a rebalance.</param>
    public ClusterPlacement? Describe(bool plans) =>
        placement.View.Placement.Count == 0 ? null : description.Create(changes.Nodes, plans, plans);

    public Task<ClusterPlacement> ReadAsync(bool balance, CancellationToken token) => RunAsync(
        _ => Task.FromResult(
            description.Create(changes.Nodes, plans: true, balance) with { IsCurrent = true }),
        token);

    public Task<ClusterPlacement> ReadStaleAsync(CancellationToken token) =>
        Task.Run(() => description.Create(changes.Nodes, plans: false, balance: false), token);

    public Task<bool> IsMemberAsync(NodeId node, CancellationToken token) =>
        RunAsync(_ => Task.FromResult(changes.Nodes.Find(node) is not null), token);

    public Task AddAsync(ClusterMember node, CancellationToken token) =>
        AddAsync(node, (_, _) => Task.CompletedTask, TimeSpan.MaxValue, token);

    /// <inheritdoc cref="NodeChanges.AddAsync"/>
    public Task AddAsync(
        ClusterMember node, Func<string, Membership, Task> approve, TimeSpan patience, CancellationToken token) =>
        RunChangeAsync(
            [],
            async either =>
            {
                if (changes.Nodes.Find(node.NodeId) is null)
                {
                    ThrowIfIdIsInUse(node.NodeId);
                    ThrowIfIdIsReserved(node.NodeId);
                    await CheckProtocolAsync(node, either).ConfigureAwait(false);

                    // The mark of a node that was just removed may still be there.
                    await MarkAsync(node.NodeId, false, either).ConfigureAwait(false);
                }

                await intents.AddAsync(node, NodeId.None, isEnrolled: false, approve, patience, either)
                    .ConfigureAwait(false);
                await changes.AddAsync(node, approve, patience, either).ConfigureAwait(false);
                return true;
            },
            token);

    /// <summary>Adds a node that has been given its id, in the place of <paramref name="old"/> unless that is none.
    /// The cluster must have the record.</summary>
    public Task AddEnrolledAsync(
        ClusterMember node, NodeId old, Func<string, Membership, Task> approve, TimeSpan patience,
        CancellationToken token) => RunAsync(
        async either =>
        {
            ThrowIfIdIsInUse(node.NodeId);
            await dormant.RequireMayLeaveAsync(old, either).ConfigureAwait(false);
            await intents.AddAsync(node, old, isEnrolled: true, approve, patience, either).ConfigureAwait(false);
            bool hasOwnGroups = changes.OwnGroups is not [] && !node.IsWitness;
            if (hasOwnGroups)
            {
                await changes.AddAsync(node, approve, patience, either).ConfigureAwait(false);
            }

            if (!old.IsNone)
            {
                await (hasOwnGroups ? changes.RemoveAsync(old, either) : Task.CompletedTask).ConfigureAwait(false);

                // The operator can add the new node to a per-node group only now.
                changes.ThrowIfInPerNodeGroup(old);
                await dormant.ThrowIfStrandedAsync(old, either).ConfigureAwait(false);
            }

            return true;
        },
        token);

    /// <summary>Lets a pinned group follow the node list again, and waits until it has those members.</summary>
    public Task UnpinAsync(string group, CancellationToken token) => RunAsync(
        async either =>
        {
            UnplacedGroup found = placement.View.Placement.Roster.Groups.Values.FirstOrDefault(g => g.Name == group)
                ?? throw NodeErrors.Refusal(
                    $"The cluster's record has no unplaced group '{group}'. Change its members with 'replication "
                    + "members --groups'.");
            await intents.UnpinAsync(found, either).ConfigureAwait(false);
            return true;
        },
        token);

    public Task<bool> RemoveAsync(NodeId node, CancellationToken token) => RunChangeAsync(
        [node],
        async either =>
        {
            ThrowIfNotEmpty(node);
            await dormant.RequireMayLeaveAsync(node, either).ConfigureAwait(false);
            if (changes.OwnGroups is [])
            {
                changes.ThrowIfInPerNodeGroup(node);
                return await RemoveFromRecordAsync(node, either).ConfigureAwait(false);
            }

            changes.CheckRemoval(node);

            // After the mark, neither a move nor a new store can choose the node.
            bool hasMarked = changes.Nodes.Find(node) is not null
                && await MarkAsync(node, true, either).ConfigureAwait(false);
            try
            {
                ThrowIfNotEmpty(node);
                bool wasMember = await changes.RemoveAsync(node, either).ConfigureAwait(false);
                return await RemoveFromRecordAsync(node, either).ConfigureAwait(false) || wasMember;
            }
            catch (ReplicationException e) when (hasMarked && IsRefusal(e) && changes.IsInAllGroups(node))
            {
                // After any other failure the node may still leave, so it must stay empty.
                await MarkAsync(node, false, either).ConfigureAwait(false);
                throw;
            }
        },
        token);

    public Task ChangeAsync(MembershipChange change, CancellationToken token) => RunChangeAsync(
        change.Removed,
        async either =>
        {
            if (host.ReferenceGroups() is not [])
            {
                throw new ClusterException(
                    ClusterError.Refused,
                    "This call is for a cluster that has only placed stores and logs. Change the members of the "
                        + "unplaced groups instead, with 'replication members' or ChangeMembershipAsync.");
            }

            foreach (NodeId node in change.Removed)
            {
                ThrowIfNotEmpty(node);
            }

            foreach (ClusterMember member in change.Voters.Concat(change.Learners))
            {
                ThrowIfIdIsInUse(member.NodeId);
            }

            await ChangeNodeListAsync(change, either).ConfigureAwait(false);
            return true;
        },
        token);

    /// <summary>Changes the record's node list. The cluster must have the record.</summary>
    public async Task ChangeNodeListAsync(MembershipChange change, CancellationToken token)
    {
        _ = Apply(change, changes.Nodes);
        await intents.ChangeAsync(change, token).ConfigureAwait(false);
    }

    /// <summary>Makes an operator's change to one group. Its leader then reports it to the record.</summary>
    public async Task<Membership> ChangeGroupAsync(HostedGroup group, MembershipChange change, CancellationToken token)
    {
        // Only the record makes a catalog follow the other groups.
        if (host.Groups.Catalog is not null && !placement.View.Catalog.HasRecord)
        {
            await placement.RequireRecordAsync(change.Removed, token).ConfigureAwait(false);
        }

        await waits.AwaitReportAsync(group, token).ConfigureAwait(false);
        Roster before = placement.View.Placement.Roster;
        DirectChange direct = new(group.Client, host.Self, change, host.Time) { Choose = now => Apply(change, now) };
        Membership members = await direct.RunAsync(token).ConfigureAwait(false);
        try
        {
            await waits.SettleAsync([group], before, token).ConfigureAwait(false);
            if (IsMissedByRecord(change, members))
            {
                await intents.RecordAsync(change, token).ConfigureAwait(false);
                await waits.SettleAsync([], before, token).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is ReplicationException or ObjectDisposedException)
        {
            // The group has changed, which is what the caller asked for.
            host.Logger.CatalogWorkFailed("change the catalog's members", e.Message);
        }

        return members;
    }

    public Task SetDrainingAsync(NodeId node, bool isDraining, CancellationToken token) => RunChangeAsync(
        isDraining ? [node] : [],
        either => changes.Nodes.Find(node) is not null || placement.View.Placement.ReplicasOn(node) > 0
            ? MarkAsync(node, isDraining, either)
            : throw NodeErrors.Unknown(node, changes.Nodes),
        token);

    public Task SetRebalancingAsync(bool isRebalancing, CancellationToken token) => RunChangeAsync(
        [],
        async either =>
        {
            if (isRebalancing)
            {
                await intents.SpreadAsync(either).ConfigureAwait(false);
            }

            return await placement.ProposeAsync(isRebalancing ? new RequestRebalance() : new CancelRebalance(), either)
                .ConfigureAwait(false);
        },
        token);

    /// <summary>Refuses a membership change that would bypass the placement.</summary>
    public async Task CheckDirectChangeAsync(string group, MembershipChange change, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(group);
        if (placement.IsPlacedName(group))
        {
            throw new ClusterException(
                ClusterError.Refused,
                $"The cluster chooses the members of '{group}'. To move its replicas, add or drain a node with "
                    + "'replication node', and run 'replication rebalance'.");
        }

        // The catalog follows these groups, so a node that leaves them leaves the cluster.
        if (change.Removed.Count > 0 && placement.View.Placement.Count > 0
            && host.ReferenceGroups().Any(each => each.Name == group))
        {
            await placement.RequireRecordAsync(change.Removed, token).ConfigureAwait(false);
            foreach (NodeId node in change.Removed)
            {
                ThrowIfNotEmpty(node);
            }
        }
    }

    private static bool IsRefusal(Exception failure) =>
        failure is ClusterException or QuorumUnavailableException { Reason: RejectReason.MajorityNotActive };

    private async Task CheckProtocolAsync(ClusterMember node, CancellationToken token)
    {
        if (host.Definition.Transport is IEnrollingTransport network)
        {
            using ICandidateChannel channel = network.Dial(node.Address, node.NodeId);
            await channel.CheckProtocolAsync(token).ConfigureAwait(false);
        }
    }

    private async Task<bool> RemoveFromRecordAsync(NodeId node, CancellationToken token)
    {
        bool wasMember = await intents.RemoveAsync(node, token).ConfigureAwait(false);
        await dormant.ThrowIfStrandedAsync(node, token).ConfigureAwait(false);
        return wasMember;
    }

    // An older release cannot follow the record, so its vote would be lost.
    // A witness is never a learner first, so it is checked before it is a member.
    private RaftMember[] Apply(MembershipChange change, Membership present)
    {
        (RaftMember[] wanted, ITransport network) = (change.ApplyTo(present), host.Definition.Transport);
        ClusterLevel[] levels = [placement.View.Placement.Level, host.Groups.Level.Promised];
        NodeId older = wanted.Where(member => !member.HoldsData || present.Find(member.Id) is not null)
            .Where(member => member.Votes && !present.IsVoter(member.Id)).Select(member => member.Id)
            .FirstOrDefault(id => network.IsOlderThan(id, levels.Max()));
        return !older.IsNone
            ? throw NodeErrors.Refusal($"Node {older} runs an older release. Upgrade it, and add it again.")
            : wanted;
    }

    // No leader reports a change to per-node groups, nor one that was made just before the cluster got its record.
    private bool IsMissedByRecord(MembershipChange change, Membership members)
    {
        PlacementState state = placement.View.Placement;
        Membership nodes = state.Roster.ActiveMembers();
        bool isEverywhere = state.Roster.Groups.IsEmpty
            ? state.Count == 0 && changes.OwnGroups.Select(CatalogContext.MembersOf).All(IsSame)
            : state.Roster.Groups.Values.All(group => group.IsPinned && IsSame(group.Members));
        return state.HasRecord && isEverywhere && !IsSame(nodes)
            && change.ApplyTo(nodes).SequenceEqual(members.Members);

        bool IsSame(Membership other) => other.Members.SequenceEqual(members.Members);
    }

    // An empty node with that id would take over the votes of the old one.
    private void ThrowIfIdIsInUse(NodeId node)
    {
        if (changes.Nodes.Find(node) is null && placement.View.Placement.ReplicasOn(node) > 0)
        {
            throw new ClusterException(
                ClusterError.NodeNotEmpty,
                $"Node {node} has left the cluster, and its replicas are not replaced yet. Wait for that, or add a "
                    + "node with an id that was never used.");
        }
    }

    // Two directories with one id could each vote, at the peers that met them first.
    private void ThrowIfIdIsReserved(NodeId node)
    {
        if (placement.View.Placement.Roster is var roster && roster.Reserved.ContainsKey(node)
            && roster.Find(node) is null)
        {
            throw NodeErrors.Refusal(
                $"The cluster has given id {node} to an empty node. Add that node with 'replication node add "
                + "ADDRESS'. Any other node needs an id that was never used.");
        }
    }

    private void ThrowIfNotEmpty(NodeId node)
    {
        if (placement.View.Placement.ReplicasOn(node) is > 0 and int count)
        {
            throw new ClusterException(
                ClusterError.NodeNotEmpty,
                $"Node {node} still holds {count} placed replica{(count == 1 ? "" : "s")}. Drain it first, also if it "
                    + $"is dead: run 'replication node drain {node}', or call DrainNodeAsync.");
        }
    }

    // Returns whether the mark changed.
    private async Task<bool> MarkAsync(NodeId node, bool isDraining, CancellationToken token)
    {
        PlacementState state = placement.View.Placement;
        if (state.Draining.Contains(node) == isDraining)
        {
            return false;
        }

        if (state.Roster.Find(node) is { State: NodeState.Leaving } && changes.Nodes.Find(node) is not null)
        {
            throw NodeErrors.Refusal($"Node {node} is being removed. To keep it, add it again.");
        }

        return await placement.ProposeAsync(new SetDraining(node, isDraining), token).ConfigureAwait(false);
    }

    private async Task<T> RunChangeAsync<T>(
        IEnumerable<NodeId> leaving, Func<CancellationToken, Task<T>> call, CancellationToken token)
    {
        if (!placement.View.Placement.HasRecord)
        {
            await placement.RequireRecordAsync(leaving, token).ConfigureAwait(false);
        }

        return await RunAsync(call, token).ConfigureAwait(false);
    }

    // Makes a call once this node knows the current nodes and placement.
    private Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken token) => client.RunAsync(
        async either =>
        {
            ClusterView view = await placement.ReadAsync(either).ConfigureAwait(false);
            if (!view.HasCatalog && host.ReferenceGroups() is [var first, ..])
            {
                await client.WaitForLeaderAsync(first, either).ConfigureAwait(false);
            }

            // Planning must not occupy a socket thread or an executor.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return IsDataNode
                ? await call(either).ConfigureAwait(false)
                : throw new QuorumUnavailableException(
                    $"Node {host.Self} is a witness or not a member. Send the request to another node.",
                    RejectReason.NotLeader, NodeId.None);
        },
        token);
}
