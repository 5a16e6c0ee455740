using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;
using static Replication.Cluster.Nodes.Shell.NodeErrors;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Adds or removes a node in the per-node groups that the record does not list, as a direct change to each.
/// A step is accepted only while the group's members are unchanged, so calls may overlap and be repeated. Thread-safe.
/// </summary>
internal sealed class NodeChanges(
    CatalogContext host, CatalogReplica replica, CatalogWaits waits, Func<NodeId, bool> isReachable,
    Func<NodeId, bool> isDraining)
{
    private const int MaxParallelGroups = 32;
    private static readonly TimeSpan MaxCatchUp = TimeSpan.FromMinutes(2);

    private delegate RaftMember[] Choice(HostedGroup group, Membership present);

    /// <summary>Gets the cluster's nodes. Without a catalog, they are those that it would start with.</summary>
    public Membership Nodes => host.Groups.Catalog is { } catalog ? MembersOf(catalog)
        : host.FirstMembers() is { Members.Count: > 0 } settled ? settled
        : host.ReferenceGroups().Select(MembersOf).FirstOrDefault(Membership.None);

    /// <summary>Gets the per-node groups that are meant for the whole cluster, although its record does not list them:
    /// those without their own first members, or all if there is no other group.</summary>
    public HostedGroup[] OwnGroups => host.Placement switch
    {
        { Count: 0, Roster.Groups.Count: 0 } when host.ReferenceGroups() is [] =>
            [.. host.Groups.All.Where(group => !group.Record.IsPlaced && Has(group, host.Self))],
        var state => [.. host.ReferenceGroups().Where(group => !group.Record.IsFromCatalog
            && state.Roster.Find(group.Id) is null && state.Find(group.Id) is null)],
    };

    /// <param name="node">The node.</param>
    /// <param name="approve">Is given each group that the node is to join, and may refuse by throwing.</param>
    /// <param name="patience">How long the caller can wait for the node to respond.</param>
    /// <param name="token">Stops the call between two steps.</param>
    public async Task AddAsync(
        ClusterMember node, Func<string, Membership, Task> approve, TimeSpan patience, CancellationToken token)
    {
        if (OwnGroups is not [var first, ..] all)
        {
            return;
        }

        RaftMember learner = node.InGroup(MemberRole.Learner);
        RaftMember? listed = Nodes.Find(node.NodeId);
        ThrowIfDifferent(listed, node);
        HashSet<GroupId> approved = [];
        patience = Limited(patience);
        await ApproveAsync(all).ConfigureAwait(false);

        // Nodes connect only to members. One group is enough to find a wrong address, and is easy to restore.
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
        if (!await waits.UntilAsync(() => isReachable(learner.Id), patience, token).ConfigureAwait(false))
        {
            throw Silent(node, host.Definition.Transport);
        }

        await ChangeAllAsync((group, now) => ChoiceFor(group, first).Grow(now.Members), null, token)
            .ConfigureAwait(false);

        RaftMember[] Join(HostedGroup group, Membership now) =>
            now.Find(learner.Id) is { } known && (known.Votes || listed is not null) ? [.. now.Members]
            : now.Members.Count(member => member.Id != learner.Id) < Membership.MembersMax
                ? [.. now.Members.Where(member => member.Id != learner.Id).Append(learner).OrderBy(m => m.Id)]
                : throw Full();

        async Task ApproveAsync(HostedGroup[] groups)
        {
            foreach (HostedGroup group in groups.Where(each => approved.Add(each.Id)))
            {
                await approve(group.Name, MembersOf(group)).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Refuses a removal that would fail halfway, or leave a group with a member that is gone.</summary>
    public void CheckRemoval(NodeId node)
    {
        HostedGroup[] groups = OwnGroups;
        Array.ForEach(groups, group => Without(node, group, MembersOf(group), groups[0]));
        ThrowIfInPerNodeGroup(node);
    }

    public void ThrowIfInPerNodeGroup(NodeId node)
    {
        Roster roster = host.Placement.Roster;
        IEnumerable<HostedGroup> others = host.Groups.All.Except(OwnGroups).Where(each => roster.Find(each.Id) is null);
        if (others.FirstOrDefault(g => !g.Record.IsPlaced && Has(g, node) && Has(g, host.Self)) is { } own)
        {
            throw Refusal(
                $"Node {node} is a member of '{own.Name}', which has its own member list. Remove it there first, "
                + "with 'replication members --groups'.");
        }
    }

    /// <summary>Tells whether no group has begun to remove a node.</summary>
    public bool IsInAllGroups(NodeId node) => OwnGroups.All(group => MembersOf(group).Members.Any(m => m.Id == node));

    /// <returns>Whether the node was a member.</returns>
    public async Task<bool> RemoveAsync(NodeId node, CancellationToken token)
    {
        HostedGroup[] groups = OwnGroups;
        bool wasMember = Nodes.Find(node) is not null || groups.Any(group => Has(group, node));
        await ChangeAllAsync((group, now) => Without(node, group, now, groups[0]), null, token).ConfigureAwait(false);
        return wasMember;
    }

    private static Membership MembersOf(HostedGroup group) => CatalogContext.MembersOf(group);

    private static bool Has(HostedGroup group, NodeId node) => MembersOf(group).Find(node) is not null;

    // It has its own time limit, because the caller may be gone.
    private async Task UndoAsync(HostedGroup group, RaftMember learner)
    {
        using CancellationTokenSource limit = new(host.Definition.Options.WriteTimeout, host.Time);
        await ChangeAsync(group, (_, now) => [.. now.Members.Where(member => member != learner)], limit.Token)
            .ConfigureAwait(false);
    }

    private async Task<ClusterException?> FindProblemAsync(
        ClusterMember node, TimeSpan patience, CancellationToken token)
    {
        (ITransport network, NodeId id) = (host.Definition.Transport, node.NodeId);
        long start = host.Time.GetTimestamp();
        await waits.UntilAsync(
            () => id == host.Self || network.IsConnectedTo(id)
                || IsRefused(network, id, host.Time.GetElapsedTime(start)),
            patience, token).ConfigureAwait(false);
        if (id != host.Self && !network.IsConnectedTo(id))
        {
            return Silent(node, network);
        }

        // Only the node's contacts know the address that it announces. Other nodes and clients could not reach it.
        if ((network as IFallbackTransport)?.FallbackAddressOf(id) is { } actual)
        {
            return Refusal($"Node {id} does not respond at {node.Address}, but at {actual}. Check the address.");
        }

        return network.IsOlderThan(id, host.Placement.Level)
            ? Refusal($"Node {id} runs an older release. Upgrade it, and add it again.")
            : null;
    }

    // All groups prefer the voters of the first one, so that they agree even if a call is interrupted.
    private VoterChoice ChoiceFor(HostedGroup group, HostedGroup first) =>
        VoterChoice.Among(Nodes.Members, MembersOf(first), isReachable, isDraining, group.Client.Status.CommitRule);

    private RaftMember[] Without(NodeId node, HostedGroup group, Membership present, HostedGroup first) =>
        ChoiceFor(group, first).Remove(present.Members, node) ?? throw TooFew(node, $"'{group.Name}'");

    private async Task ChangeAllAsync(Choice choose, Func<HostedGroup[], Task>? approve, CancellationToken token)
    {
        // A store that is created meanwhile starts with the catalog's old members, and is changed in the next round.
        HashSet<HostedGroup> done = [];
        Roster before = host.Placement.Roster;
        while (OwnGroups.Except(done).ToArray() is [var first, .. var rest] groups)
        {
            await (approve?.Invoke(groups) ?? Task.CompletedTask).ConfigureAwait(false);
            await ChangeAsync(first, choose, token).ConfigureAwait(false);
            foreach (HostedGroup[] some in rest.Chunk(MaxParallelGroups))
            {
                await Task.WhenAll(some.Select(group => ChangeAsync(group, choose, token))).ConfigureAwait(false);
            }

            done.UnionWith(groups);
            await waits.SettleAsync(groups, before, token).ConfigureAwait(false);
            if (!await waits.UntilAsync(() => waits.HasFollowed, host.Definition.Options.WriteTimeout, token)
                .ConfigureAwait(false))
            {
                throw Unsettled();
            }

            await replica.ReconcileAsync(token).ConfigureAwait(false);
        }
    }

    private async Task ChangeAsync(HostedGroup group, Choice choose, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        try
        {
            await new DirectChange(group.Client, host.Self, new(), host.Time) { Choose = Next }.RunAsync(token)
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
}
