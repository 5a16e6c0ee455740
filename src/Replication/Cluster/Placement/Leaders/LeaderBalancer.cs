using Replication.Cluster.Nodes;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Decides which node should lead a group. The coordinator asks it when a store's leaders are to be spread,
/// and self-healing asks it about the groups that this node leads.</summary>
/// <remarks>Both get their answers from <see cref="MayBalance"/> and <see cref="LeaderLoads.IsEvenedBy"/>, so neither
/// undoes a move of the other. No leader goes to a lower priority, from which Raft would return it.</remarks>
internal sealed class LeaderBalancer(PlacementContext context, NodeTracker tracker)
{
    // With flushes in fewer seconds of the window, one outlier could be the typical latency.
    private const int FlushSecondsMin = 3;

    // Until when a group that this node gave away is not moved for balance, should it come back.
    private readonly SortedDictionary<long, TimeSpan> _keptUntil = [];
    private TimeSpan _refusesLeadersUntil;
    private LeaderLoads? _loads;

    public TimeSpan FlushLatency { get; private set; }

    public bool AcceptsLeaders => !context.Node.IsDiskFull && context.Clock >= _refusesLeadersUntil
        && !State.Draining.Contains(context.Self);

    private PlacementState State => context.View.State;

    private PlacementSettings Settings => context.Settings;

    /// <summary>Tells whether a group's leadership may go to a node for the sake of balance.</summary>
    public bool MayBalance(GroupId group, string store, NodeId leader, NodeId target) =>
        !State.Roster.Leaders.Contains(new(group.Value, leader)) && ObstacleOf(store, target) is null
        && !PeerHealth.IsMuchSlower(FlushLatencyOf(target), FlushLatencyOf(leader));

    /// <summary>Finds transfers that together even out a store's leaders by one; null if there are none.</summary>
    /// <remarks>The busiest node may share no group with an idle one, so a breadth-first search goes through others.
    /// What it has reached in vain is of no use to a less busy node either.</remarks>
    /// <param name="store">The store.</param>
    /// <param name="led">Its groups that may move, by leader.</param>
    /// <param name="loads">The leaders of all placed groups.</param>
    public LeaderOrder[]? FindChain(string store, ILookup<NodeId, PlacedGroup> led, LeaderLoads loads)
    {
        Dictionary<NodeId, LeaderOrder[]> chains = [];
        foreach (NodeId source in led.Select(each => each.Key).OrderByDescending(node => loads.Of(node, store)))
        {
            if (!chains.TryAdd(source, []))
            {
                continue;
            }

            List<NodeId> reached = [source];
            for (int at = 0; at < reached.Count; at++)
            {
                NodeId leader = reached[at];
                foreach (PlacedGroup group in led[leader])
                {
                    foreach (NodeId next in Candidates(group)
                        .Where(id => !chains.ContainsKey(id) && MayBalance(group.Id, store, leader, id)))
                    {
                        chains[next] = [.. chains[leader], new LeaderOrder(group.Id, next)];
                        reached.Add(next);
                    }
                }
            }

            NodeId target = reached.MinBy(node => loads.Of(node, store));
            if (loads.IsEvenedBy(store, source, target))
            {
                return chains[target];
            }
        }

        return null;
    }

    /// <summary>Compares this node's flushes and leaders with those of its peers.</summary>
    public void Observe(Instant now, int ownLeaders)
    {
        _loads = null;
        foreach (long id in _keptUntil.Where(each => each.Value <= context.Clock).Select(each => each.Key).ToArray())
        {
            _keptUntil.Remove(id);
        }

        TimeSpan? latency = context.IsNewInterval
            && context.Node.ReadFlushes(now) is { Seconds: >= FlushSecondsMin } flushes ? flushes.Typical : null;
        FlushLatency = latency ?? FlushLatency;
        foreach (PeerHealth peer in tracker.Peers)
        {
            peer.CompareLeaders(ownLeaders);
            if (latency is not null)
            {
                peer.CompareFlushes(FlushLatency);
            }
        }
    }

    /// <summary>Carries out one of its decisions.</summary>
    public void Move(LedGroup group, Decision decision)
    {
        tracker.Of(decision.Target).HandedOver(group.Id);
        TimeSpan until = _keptUntil[group.Id.Value] = context.Clock + Settings.MoveCooldown;

        // A node that leads nothing may look fast only because it has less to do.
        _refusesLeadersUntil = decision.Goal == HealingGoal.LeaveSlowNode ? until : _refusesLeadersUntil;
        context.Node.TransferLeadership(group.Id, decision.Target);
    }

    /// <summary>Decides about a move off a slow disk; null if no voter has been much faster for long enough.</summary>
    public Decision? DecideIfSlow(LedGroup group)
    {
        Decision? blocked = null;
        foreach (RaftMember voter in Candidates(group)
            .Where(voter => tracker.Of(voter.Id).FasterFor >= Settings.BalanceAfter)
            .OrderBy(voter => tracker.Of(voter.Id).Leaders))
        {
            string? obstacle = Obstacle(group, voter);
            Decision decision = new(
                HealingGoal.LeaveSlowNode,
                $"move leadership from slow node {context.Self} to node {voter.Id}",
                $"flushes take {Decision.Milliseconds(FlushLatency)} here and "
                    + $"{Decision.Milliseconds(tracker.Of(voter.Id).Report!.FlushLatency)} there, and have been much "
                    + $"slower for {Decision.Seconds(Settings.BalanceAfter)}")
            {
                Target = voter.Id,
                Obstacle = obstacle,
            };
            if (obstacle is null)
            {
                return decision;
            }

            blocked ??= decision;
        }

        return blocked;
    }

    /// <summary>Decides about a move for balance; null if there is none to make.</summary>
    /// <remarks>A move needs a difference of two leaders. It therefore lowers the sum of the squared counts, and
    /// balancing ends.</remarks>
    /// <param name="group">The group.</param>
    /// <param name="ownLeaders">How many groups this node leads.</param>
    /// <param name="led">Those groups.</param>
    public Decision? DecideIfUnbalanced(LedGroup group, int ownLeaders, IEnumerable<GroupId> led)
    {
        // A new leader would start its wait for a dead voter from the beginning.
        if (_keptUntil.ContainsKey(group.Id.Value) || !State.Unspread.IsEmpty
            || group.Members.Any(member => member.Votes && !group.IsActive(member.Id)))
        {
            return null;
        }

        string? store = State.Find(group.Id)?.Store;
        PeerHealth? target = Candidates(group)
            .Where(voter => tracker.Of(voter.Id) is var peer
                && ownLeaders - peer.Leaders >= 2 && peer.LighterFor >= Settings.BalanceAfter
                && Obstacle(group, voter) is null
                && MayBalance(group.Id, store ?? group.Status.Name, context.Self, voter.Id)
                && (store is null || (_loads ??= CountLoads(led)).IsEvenedBy(store, context.Self, voter.Id)))
            .Select(voter => tracker.Of(voter.Id)).MinBy(peer => peer.Leaders);
        return target is null ? null : new Decision(
            HealingGoal.BalanceLeaders,
            $"move leadership to node {target.Id} for balance",
            $"this node leads {ownLeaders} groups and the target leads {target.Report!.Leaders}, and they have "
                + $"differed by two or more for {Decision.Seconds(target.LighterFor)}")
        {
            Target = target.Id,
        };
    }

    // The wait also leaves an unplaced group's leader where an operator has just put it.
    private IEnumerable<RaftMember> Candidates(LedGroup group) =>
        group.IsChanging || group.UndisturbedFor < Settings.BalanceAfter || group.Joining is not null
            ? []
            : group.Members.Where(member =>
                member.Role == MemberRole.Voter && member.Id != context.Self
                && tracker.Of(member.Id).Report is not null);

    private string? Obstacle(LedGroup group, RaftMember voter) =>
        voter.Priority != group.Status.Raft.Membership.Find(context.Self)?.Priority ? "that node has another priority"
        : ObstacleOf(group.Status.Name, voter.Id)
            ?? (group.IsCaughtUp(voter.Id) && group.UptimeOf(voter.Id) >= Settings.BalanceAfter
                ? null
                : "that node is behind, or has not been responding steadily");

    private IEnumerable<NodeId> Candidates(PlacedGroup group)
    {
        NodeHealth[] nodes = [.. group.Nodes.Select(context.View.HealthOf).Where(node => node.IsReachable)];
        int? priority = nodes.Max(node => node.Member?.Priority);
        return nodes.Where(node => node.IsUsable && node.Member?.Priority == priority).Select(node => node.Id);
    }

    // A node without self-healing sends no report, and is never known to be slow.
    private string? ObstacleOf(string store, NodeId target) =>
        State.Draining.Contains(target) ? "that node is draining"
        : !context.Node.AllowsPlacement(store, target) ? "a residency rule excludes that node"
        : (target == context.Self ? !AcceptsLeaders : tracker.Of(target).Report is { AcceptsLeaders: false })
            ? "that node's disk is full, or was slow recently"
        : null;

    private TimeSpan FlushLatencyOf(NodeId node) =>
        node == context.Self ? FlushLatency : tracker.Of(node).Report?.FlushLatency ?? TimeSpan.Zero;

    private LeaderLoads CountLoads(IEnumerable<GroupId> led)
    {
        LeaderLoads loads = new();
        foreach ((NodeId node, IEnumerable<GroupId> groups) in
            tracker.Peers.Select(peer => (peer.Id, peer.Led)).Append((context.Self, led)))
        {
            foreach (PlacedGroup group in groups.Select(State.Find).OfType<PlacedGroup>())
            {
                loads.Add(node, group.Store);
            }
        }

        return loads;
    }
}
