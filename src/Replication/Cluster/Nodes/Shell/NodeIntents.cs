using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using static Replication.Cluster.Nodes.Shell.NodeErrors;

namespace Replication.Cluster.Nodes.Shell;

/// <summary>Checks a node change, writes it to the record, and waits until the controller has carried it out.
/// Thread-safe.</summary>
internal sealed class NodeIntents(CatalogContext host, CatalogClient client, PlacementLoop loop, CatalogWaits waits)
{
    private static readonly TimeSpan MaxStandstill = TimeSpan.FromSeconds(20);

    private Roster Roster => loop.Agent.State.Roster;

    /// <summary>Adds a node, in the place of <paramref name="old"/> unless that is none.</summary>
    /// <remarks>Once the node is known to exist, the change outlives a call that times out or is canceled. An enrolled
    /// node has just responded at its address; any other must connect first.</remarks>
    public async Task AddAsync(
        ClusterMember node, NodeId old, bool isEnrolled, Func<string, Membership, Task> approve, TimeSpan patience,
        CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        NodeState? before = Roster.Find(node.NodeId)?.State;
        bool isNew = before is not (NodeState.Active or NodeState.Joining);

        // The members may refuse the directory of a node that has left before.
        bool exists = isEnrolled && before != NodeState.Removed;
        _ = PlanAddition(loop.Agent.Plan(), node, old);
        foreach (UnplacedGroup group in Roster.Groups.Values.Where(group => !group.IsPinned || group.Lists(old)))
        {
            await approve(group.Name, group.Members).ConfigureAwait(false);
        }

        try
        {
            await RecordAsync(plan => PlanAddition(plan, node, old), token).ConfigureAwait(false);
            long recorded = host.Time.GetTimestamp();
            await waits.UntilAsync(
                () => IsThere() || IsRefused(loop.Transport, node.NodeId, host.Time.GetElapsedTime(recorded)),
                Limited(patience), token).ConfigureAwait(false);
            if (!IsThere())
            {
                throw Silent(node, loop.Transport);
            }
        }
        catch (Exception e)
            when (e is ClusterException or OperationCanceledException && isNew && !exists && !IsConnected(node.NodeId))
        {
            await WithdrawAsync(node.NodeId).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        await AwaitAdmissionAsync(node, patience - host.Time.GetElapsedTime(start), token).ConfigureAwait(false);
        await ReachAsync(
            new() { Added = [node.NodeId], Removed = old.IsNone ? [] : [old] },
            old.IsNone ? $"Adding node {node.NodeId}" : $"Replacing node {old}",
            patience - host.Time.GetElapsedTime(start),
            token).ConfigureAwait(false);

        bool IsThere() => exists || IsConnected(node.NodeId) || IsDecided(node);
    }

    /// <returns>Whether the node was a member.</returns>
    public async Task<bool> RemoveAsync(NodeId node, CancellationToken token)
    {
        bool wasMember = IsMember(Roster, node);
        await RecordAsync(plan => IsMember(plan.Roster, node) ? PlanRemoval(plan, node) : null, token)
            .ConfigureAwait(false);
        await ReachAsync(new() { Removed = [node] }, $"Removing node {node}", TimeSpan.MaxValue, token)
            .ConfigureAwait(false);
        return wasMember;
    }

    /// <summary>Gives nodes the roles and addresses that an operator has chosen.</summary>
    public async Task ChangeAsync(MembershipChange change, CancellationToken token)
    {
        await RecordAsync(change, token).ConfigureAwait(false);
        NodeId[] added = [.. change.Voters.Concat(change.Learners).Select(node => node.NodeId).Except(change.Removed)];
        await ReachAsync(new() { Added = added, Removed = change.Removed }, "The change", TimeSpan.MaxValue, token)
            .ConfigureAwait(false);
    }

    public Task RecordAsync(MembershipChange change, CancellationToken token) => RecordAsync(
        plan =>
        {
            RaftMember[] members = change.ApplyTo(plan.Nodes);
            MembershipDriver.Validate(members, plan.Nodes);
            Array.ForEach(members, member => ThrowIfLost(plan, member.Id));
            ThrowIfUnavailable(plan, members);
            return plan.Roster.ChangeTo(members, isChosen: true);
        },
        token);

    /// <summary>Moves votes to other regions, if the cluster then survives the loss of more of them.</summary>
    public async Task SpreadAsync(CancellationToken token)
    {
        if (await RecordAsync(plan => plan.Spread(), token).ConfigureAwait(false) is { } change)
        {
            NodeGoal goal = new() { Added = [.. change.Nodes.Select(node => node.Id)] };
            await ReachAsync(goal, "Spreading the voters", TimeSpan.MaxValue, token).ConfigureAwait(false);
        }
    }

    public async Task UnpinAsync(UnplacedGroup group, CancellationToken token)
    {
        // An unreachable node has not proved its region. The group's leader checks it later.
        NodePlan plan = loop.Agent.Plan();
        NodeId excluded = MemberLists.Promoted(group.Members.Members, plan.Nodes.Members)
            .FirstOrDefault(id => plan.View.HealthOf(id).IsReachable && !host.Allows(group.Name, id));
        if (!excluded.IsNone)
        {
            throw Refusal(
                $"The residency rules of '{group.Name}' exclude node {excluded}, so it cannot be on every node. Give "
                + "it a number of replicas instead.");
        }

        await client.ProposeAsync([new Unpin(group.Id)], token).ConfigureAwait(false);
        await client.ReadAsync(token).ConfigureAwait(false);
        await ReachAsync(
            new() { Unpinned = group.Id }, $"Putting '{group.Name}' on every node", TimeSpan.MaxValue, token)
            .ConfigureAwait(false);
    }

    private static bool IsMember(Roster roster, NodeId node) =>
        roster.Find(node) is { State: not NodeState.Removed } || roster.Groups.Values.Any(group => group.Lists(node));

    private static ChangeNodes? PlanAddition(NodePlan plan, ClusterMember node, NodeId old)
    {
        (Roster roster, NodeId id) = (plan.Roster, node.NodeId);
        ThrowIfLost(plan, id);
        ThrowIfDifferent(plan.Nodes.Find(id), node);
        int others = roster.Nodes.Values.Count(each => each.State != NodeState.Removed && each.Id != id);
        if (others >= Membership.MembersMax)
        {
            throw Full();
        }

        if (old.IsNone)
        {
            return plan.Add(node.InGroup(), roster.Find(id)?.Replaces ?? NodeId.None);
        }

        NodeRecord replaced = plan.Find(old) ?? throw Unknown(old, plan.Nodes);
        NodeId successor = roster.Nodes.Values.FirstOrDefault(each => each.Replaces == old)?.Id ?? replaced.Successor;
        if (successor != id && roster.Find(successor) is { State: NodeState.Joining or NodeState.Active })
        {
            throw Refusal($"Node {successor} has taken the place of node {old}. Replace or remove that node instead.");
        }

        if (node.IsWitness && replaced.Member.HoldsData)
        {
            throw Refusal($"Node {old} holds data, so a witness cannot replace it.");
        }

        ChangeNodes change = plan.Add(node.InGroup(), old);
        return replaced.Successor == id && plan.Nodes.Find(id) is not null ? null
            : plan.Admit(change.Nodes[0]) is not null ? change
            : throw Refusal(
                $"With node {id} in the place of node {old}, the nodes could not satisfy the commit rules. Use a node "
                + $"in the region of node {old}.");
    }

    private static ChangeNodes PlanRemoval(NodePlan plan, NodeId node)
    {
        if (plan.GroupThatCannotLose(node) is { } group)
        {
            throw Refusal(
                $"Without node {node}, '{group}' would have too few voters with data to commit a write. Replace the "
                + $"node, or run 'replication store update {group} --replicas all' first.");
        }

        ChangeNodes change = plan.Remove(node) ?? throw TooFew(node, "the cluster");
        ThrowIfUnavailable(plan, plan.Roster.Apply(change).ActiveMembers().Members);
        return change;
    }

    private static void ThrowIfLost(NodePlan plan, NodeId node)
    {
        if (plan.Roster.Find(node) is { IsLost: true })
        {
            throw Refusal($"A recovery has given node {node} up for good. Use an id that was never used.");
        }
    }

    // The groups would refuse these members too, but the change would stay recorded.
    private static void ThrowIfUnavailable(NodePlan plan, IReadOnlyList<RaftMember> members)
    {
        NodeId[] voters = [.. members.VoterIds()];
        int down = voters.Count(id => plan.View.HealthOf(id) is { Member: not null, IsReachable: false });
        RejectReason reason = plan.Rules.Any(rule => rule.Obstacle(members) is not null) ? RejectReason.CopyRuleUnmet
            : 2 * down >= voters.Length ? RejectReason.MajorityNotActive
            : RejectReason.None;
        if (reason != RejectReason.None)
        {
            throw MembersRefused("the cluster", members, reason, NodeId.None);
        }
    }

    private static ReplicationException Unfinished(
        NodePlan plan, string what, (string Name, MoveNote? Note)[] groups, bool isCopying, bool isStalled)
    {
        PlacementView view = plan.View;
        HashSet<string> names = [.. groups.Select(group => group.Name)];
        PlacementPlan moves = view.Plan(balance: false);
        string[] causes =
        [
            .. moves.Blocked.Select(move => (move.Group, Obstacle: (string?)move.Obstacle))
                .Concat(moves.Moves.Select(move => (move.Group, Obstacle: view.ObstacleOf(move))))
                .Select(move => (view.State.Find(move.Group)!.Name, move.Obstacle))
                .Concat(groups.Select(group => (group.Name, group.Note?.Obstacle)))
                .Where(each => each.Obstacle is not null && names.Contains(each.Name))
                .DistinctBy(each => each.Obstacle).Take(3).Select(each => $"'{each.Name}': {each.Obstacle}"),
        ];
        string cause = isCopying ? "Data is still being copied."
            : causes is not [] ? string.Join(' ', causes)
            : isStalled ? $"'{groups[0].Name}' has no leader, or cannot commit. Run 'replication doctor'."
            : $"'{groups[0].Name}' has yet to change its members.";
        string message = $"{what} has not finished. {cause} It continues when it can; repeat the call to wait for it.";

        // An obstacle may be brief, so the end of a caller's attempt does not make it an error.
        return !isStalled || causes is []
            ? new QuorumUnavailableException(message, RejectReason.NoQuorum, NodeId.None)
            : new ClusterException(ClusterError.Blocked, message);
    }

    // Returns the change that was recorded; null if there was nothing to do.
    private async Task<ChangeNodes?> RecordAsync(Func<NodePlan, ChangeNodes?> decide, CancellationToken token)
    {
        while (decide(loop.Agent.Plan()) is { } change && (change.Nodes.Count > 0 || !change.Evicted.IsNone))
        {
            // A read might not follow, because the change can take this node out of the catalog.
            bool isRecorded = await client.ProposeAsync([change], token).ConfigureAwait(false);
            if (!await waits.UntilAsync(
                () => Roster.Generation > change.Generation, host.Definition.Options.WriteTimeout, token)
                .ConfigureAwait(false))
            {
                throw Unsettled();
            }

            if (isRecorded)
            {
                return change;
            }
        }

        return null;
    }

    private async Task AwaitAdmissionAsync(ClusterMember node, TimeSpan patience, CancellationToken token)
    {
        await waits.UntilAsync(() => IsDecided(node) || ProblemOf(node.NodeId) is not null, Limited(patience), token)
            .ConfigureAwait(false);
        if (ProblemOf(node.NodeId) is { } problem)
        {
            await WithdrawAsync(node.NodeId).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw Refusal(problem);
        }

        if (!IsDecided(node))
        {
            throw Late(node, IsConnected(node.NodeId));
        }
    }

    private bool IsConnected(NodeId node) => loop.Transport.IsConnectedTo(node);

    // The node has its role, or a later change has taken it out.
    private bool IsDecided(ClusterMember node) => loop.Agent.Plan() is var plan && plan.Roster.Find(node.NodeId) switch
    {
        { State: NodeState.Joining } or { Replaces.IsNone: false } => false,
        { State: NodeState.Active } => node.IsWitness || plan.View.HealthOf(node.NodeId).IsReachable,
        _ => true,
    };

    private string? ProblemOf(NodeId id) => loop.Agent.Plan() is var plan
        && plan.Roster.Find(id) is ({ State: NodeState.Joining } or { Replaces.IsNone: false }) and var node
        && plan.View.Members.Find(id) is not null && IsConnected(id)
            ? plan.ProblemOf(node)
            : null;

    // It has its own time limit, because the caller may be gone. A node that was admitted meanwhile stays.
    private async Task WithdrawAsync(NodeId node)
    {
        using CancellationTokenSource limit = new(host.Definition.Options.WriteTimeout, host.Time);
        await client.ReadAsync(limit.Token).ConfigureAwait(false);
        if (await RecordAsync(Withdrawal, limit.Token).ConfigureAwait(false) is { Evicted.IsNone: false })
        {
            await ReachAsync(new() { Removed = [node] }, "The withdrawal", TimeSpan.MaxValue, limit.Token)
                .ConfigureAwait(false);
        }

        ChangeNodes? Withdrawal(NodePlan plan) => plan.Roster.Find(node) switch
        {
            { State: NodeState.Joining } => plan.Remove(node),
            { Replaces.IsNone: false } active => new(plan.Roster.Generation, [active with { Replaces = NodeId.None }]),
            _ => null,
        };
    }

    private async Task ReachAsync(NodeGoal goal, string what, TimeSpan patience, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        (int fewest, long progressAt) = (int.MaxValue, start);
        while (loop.Agent.Plan() is var plan && goal.Unfinished(plan, loop).ToArray() is { Length: > 0 } groups)
        {
            if (goal.IsWithdrawn(plan.Roster))
            {
                throw new ClusterException(ClusterError.Canceled, $"{what} was canceled by a later change.");
            }

            bool isCopying = groups.Any(group => group.Note is { Phase: MovePhase.Copying, Obstacle: null });
            progressAt = isCopying || groups.Length < fewest ? host.Time.GetTimestamp() : progressAt;
            fewest = Math.Min(fewest, groups.Length);
            bool isStalled = host.Time.GetElapsedTime(progressAt) > MaxStandstill;
            if (isStalled || host.Time.GetElapsedTime(start) > patience)
            {
                throw Unfinished(plan, what, groups, isCopying, isStalled);
            }

            host.Changes.ThrowIfStopped();
            await Task.Delay(CatalogWaits.Pause * (1 + (groups.Length / 100)), host.Time, token).ConfigureAwait(false);
        }

        // The goal does not cover the catalog's last step if that removes this node.
        await waits.UntilAsync(
            () => !goal.Removed.Contains(host.Self) || waits.HasFollowed, host.Definition.Options.WriteTimeout, token)
            .ConfigureAwait(false);
    }
}
