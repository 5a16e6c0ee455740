using Replication.Errors;
using Replication.Hosting.Cataloging;
using Replication.Placement.Planning;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Hosting.Scaling;

/// <summary>Adds a node to the catalog and the unplaced groups, or removes it. Each step is derived from a group's
/// present members and accepted only while they are unchanged, so calls may overlap and be repeated. Thread-safe.
/// </summary>
internal sealed class NodeChanges(
    CatalogContext host, CatalogReplica replica, CatalogFollower follower, Func<NodeId, bool> isReachable,
    Func<NodeId, bool> isDraining)
{
    private const int MaxParallelGroups = 32;
    private static readonly TimeSpan MaxPatience = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan MaxCatchUp = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private delegate RaftMember[] Choice(HostedGroup group, Membership present);

    /// <summary>Gets the cluster's nodes. Without a catalog, they are those that it would start with.</summary>
    public Membership Nodes => host.Groups.Catalog is { } catalog ? MembersOf(catalog)
        : host.FirstMembers() is { Members.Count: > 0 } settled ? settled
        : host.ReferenceGroups().Select(MembersOf).FirstOrDefault(Membership.None);

    /// <param name="node">The node.</param>
    /// <param name="approve">Is given each group that the node is to join, and may refuse by throwing.</param>
    /// <param name="patience">How long the caller can wait for the node to respond.</param>
    /// <param name="token">Stops the call between two steps.</param>
    public async Task AddAsync(
        ClusterMember node, Func<string, Membership, Task> approve, TimeSpan patience, CancellationToken token)
    {
        RaftMember learner = node.InGroup(MemberRole.Learner);
        RaftMember? listed = Nodes.Find(node.NodeId);
        if (listed is { } old && (old.Address, old.Region, old.HoldsData) != (learner.Address, learner.Region, true))
        {
            throw Refusal(
                $"Node {old.Id} is already in the cluster, at {old.Address}"
                + (old.Region.Length > 0 ? $" in region '{old.Region}'" : " without a region")
                + ". Give a new node an id that was never used. To change this one, use 'replication members'. "
                + "If it was added by mistake, remove it first.");
        }

        HashSet<GroupId> approved = [];
        patience = patience < MaxPatience ? patience : MaxPatience;
        await ApproveAsync(Groups()).ConfigureAwait(false);

        // Nodes connect only to members. One group is enough to find a wrong address, and is easy to restore.
        HostedGroup first = Groups()[0];
        try
        {
            await ChangeAsync(first, Join, token).ConfigureAwait(false);
            if (await FindProblemAsync(node, patience, token).ConfigureAwait(false) is { } problem)
            {
                throw problem;
            }
        }
        catch (Exception e) when (listed is null && e is ClusterException or OperationCanceledException)
        {
            await UndoAsync(first, learner).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        await ChangeAllAsync(Join, ApproveAsync, token).ConfigureAwait(false);
        if (!await WaitAsync(() => Nodes.Find(learner.Id) is not null && isReachable(learner.Id), patience, token)
            .ConfigureAwait(false))
        {
            throw Silent(node);
        }

        await ChangeAllAsync((group, now) => ChoiceFor(group, first).Grow(now.Members), null, token)
            .ConfigureAwait(false);

        RaftMember[] Join(HostedGroup group, Membership now) =>
            now.Find(learner.Id) is { } known && (known.Votes || listed is not null) ? [.. now.Members]
            : now.Members.Count(member => member.Id != learner.Id) < Membership.MembersMax
                ? [.. now.Members.Where(member => member.Id != learner.Id).Append(learner).OrderBy(m => m.Id)]
                : throw Refusal($"The cluster has its limit of {Membership.MembersMax} nodes. Remove one first.");

        async Task ApproveAsync(HostedGroup[] groups)
        {
            foreach (HostedGroup group in groups.Where(each => each != host.Groups.Catalog && approved.Add(each.Id)))
            {
                await approve(group.Name, MembersOf(group)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Refuses a removal that would fail halfway, or leave a group with a member that is gone.</summary>
    public void CheckRemoval(NodeId node)
    {
        HostedGroup[] groups = Groups();
        Array.ForEach(groups, group => Without(node, group, MembersOf(group), groups[0]));
        if (host.Groups.All.Except(groups).FirstOrDefault(
            group => !group.Record.IsPlaced && Has(group, node) && Has(group, host.Self)) is { } own)
        {
            throw Refusal(
                $"Node {node} is a member of '{own.Name}', which has its own member list. Remove it there first, "
                + "with 'replication members --groups'.");
        }

        if (groups is [])
        {
            throw Refusal("The cluster has no store or log yet, so its nodes are fixed. Create one first.");
        }
    }

    /// <summary>Tells whether no group has begun to remove a node.</summary>
    public bool IsInAllGroups(NodeId node) => Groups().All(group => MembersOf(group).Members.Any(m => m.Id == node));

    /// <returns>Whether the node was a member.</returns>
    public async Task<bool> RemoveAsync(NodeId node, CancellationToken token)
    {
        HostedGroup[] groups = Groups();
        bool wasMember = Nodes.Find(node) is not null || groups.Any(group => Has(group, node));
        await ChangeAllAsync((group, now) => Without(node, group, now, groups[0]), null, token).ConfigureAwait(false);
        return Nodes.Find(node) is null ? wasMember : throw Unsettled();
    }

    private static Membership MembersOf(HostedGroup group) => CatalogContext.MembersOf(group);

    private static bool Has(HostedGroup group, NodeId node) => MembersOf(group).Find(node) is not null;

    private static ClusterException Refusal(string message) => new(ClusterError.Refused, message);

    private static ClusterException Silent(ClusterMember node) => Refusal(
        $"Node {node.NodeId} does not respond at {node.Address}. Initialize it with 'replication init --join true' "
        + "and this cluster's id, start it, and add it again. Its log says why a connection is refused.");

    private static QuorumUnavailableException Unsettled() => new(
        "The catalog has not finished the change of its members. Repeat the call.", RejectReason.NoQuorum, default);

    // It has its own time limit, because the caller may be gone.
    private async Task UndoAsync(HostedGroup group, RaftMember learner)
    {
        using CancellationTokenSource limit = new(host.Definition.Options.WriteTimeout, host.Time);
        await ChangeAsync(group, (_, now) => [.. now.Members.Where(member => member != learner)], limit.Token)
            .ConfigureAwait(false);
        await follower.FollowAsync(limit.Token).ConfigureAwait(false);
    }

    private async Task<ClusterException?> FindProblemAsync(
        ClusterMember node, TimeSpan patience, CancellationToken token)
    {
        (ITransport network, NodeId id) = (host.Definition.Transport, node.NodeId);
        if (!await WaitAsync(() => id == host.Self || network.IsConnectedTo(id), patience, token).ConfigureAwait(false))
        {
            return Silent(node);
        }

        // Only the node's contacts know the address that it announces. Other nodes and clients could not reach it.
        if ((network as IFallbackTransport)?.FallbackAddressOf(id) is { } actual)
        {
            return Refusal($"Node {id} does not respond at {node.Address}, but at {actual}. Check the address.");
        }

        return host.Groups.Catalog is null || host.Speaks(id) ? null
            : network.IsConnectedTo(id) ? Refusal($"Node {id} runs an older release. Upgrade it, and add it again.")
            : Silent(node);
    }

    // The catalog follows the unplaced groups by itself, so it is changed directly only if there are none.
    private HostedGroup[] Groups() => host.ReferenceGroups() is { Length: > 0 } groups
        ? [.. groups.OrderBy(group => group.Name, StringComparer.Ordinal)]
        : host.Groups.Catalog is { } catalog && Has(catalog, host.Self) ? [catalog] : [];

    // All groups prefer the voters of the first one, so that they agree even if a call is interrupted.
    private VoterChoice ChoiceFor(HostedGroup group, HostedGroup first)
    {
        Membership model = MembersOf(first);
        IEnumerable<RaftMember> fit = Nodes.Members
            .Where(node => isReachable(node.Id) && (model.IsVoter(node.Id) || !isDraining(node.Id)))
            .OrderBy(node => (!model.IsVoter(node.Id), isDraining(node.Id), -node.Priority, node.Id));
        return new([.. fit.Select(node => node.Id)], group.Client.Status.CommitRule);
    }

    private RaftMember[] Without(NodeId node, HostedGroup group, Membership present, HostedGroup first) =>
        ChoiceFor(group, first).Remove(present.Members, node) ?? throw Refusal(
            $"Without node {node}, '{group.Name}' would have too few voters with data to commit a write. Add another "
            + "node first.");

    private async Task ChangeAllAsync(Choice choose, Func<HostedGroup[], Task>? approve, CancellationToken token)
    {
        // A store that is created meanwhile starts with the catalog's old members, and is changed in the next round.
        HashSet<HostedGroup> done = [];
        while (Groups().Except(done).ToArray() is [var first, .. var rest] groups)
        {
            await (approve?.Invoke(groups) ?? Task.CompletedTask).ConfigureAwait(false);
            await ChangeAsync(first, choose, token).ConfigureAwait(false);
            foreach (HostedGroup[] some in rest.Chunk(MaxParallelGroups))
            {
                await Task.WhenAll(some.Select(group => ChangeAsync(group, choose, token))).ConfigureAwait(false);
            }

            done.UnionWith(groups);
            await follower.SettleAsync(token).ConfigureAwait(false);
            if (!await WaitAsync(HasFollowed, host.Definition.Options.WriteTimeout, token).ConfigureAwait(false))
            {
                throw Unsettled();
            }

            await replica.ReconcileAsync(token).ConfigureAwait(false);
        }
    }

    private bool HasFollowed() => host.Groups.Catalog?.Client.Status.Raft is not { } catalog
        || catalog.Membership.Find(host.Self) is null
        || (!catalog.Membership.IsJoint && catalog.CommitIndex >= catalog.MembershipIndex
            && follower.TargetOf(catalog.Membership).Members.SequenceEqual(catalog.Membership.Members));

    private async Task ChangeAsync(HostedGroup group, Choice choose, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        try
        {
            await new MembershipSteps(group.Client, host.Self, new(), host.Time) { Choose = Next }.RunAsync(token)
                .ConfigureAwait(false);
        }
        catch (GroupRemovedException)
        {
            // The store was deleted during the call.
        }

        RaftMember[] Next(Membership present)
        {
            RaftMember[] next = choose(group, present);
            NodeId[] promoted = [.. next.Where(m => m.Votes && !present.IsVoter(m.Id)).Select(m => m.Id)];
            if (promoted.Length > 0 && host.Time.GetElapsedTime(start) > MaxCatchUp)
            {
                throw Refusal(
                    $"Node {string.Join(" or ", promoted)} is to vote in '{group.Name}', but has not caught up. If it "
                    + "is still copying, repeat the call. If not, check its --stores, --logs and disk, or remove it.");
            }

            RaftStatus status = group.Client.Status.Raft;
            return host.Definition.Options.ForwardWrites || status.Leader == host.Self
                || next.SequenceEqual(present.Members)
                ? next
                : throw new QuorumUnavailableException(
                    $"Node {host.Self} does not lead '{group.Name}' and forwards no writes. Repeat the call at the "
                        + "leader.",
                    RejectReason.NotLeader, status.Leader);
        }
    }

    private async Task<bool> WaitAsync(Func<bool> isDone, TimeSpan limit, CancellationToken token)
    {
        for (long start = host.Time.GetTimestamp(); !isDone();)
        {
            if (host.Time.GetElapsedTime(start) >= limit)
            {
                return false;
            }

            await Task.Delay(Pause, host.Time, token).ConfigureAwait(false);
        }

        return true;
    }
}
