using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;

namespace Replication.Placement;

/// <summary>Moves leadership off this node: to spread a store's partitions, and with self-healing to leave a slow disk
/// or even out all groups.</summary>
/// <remarks>Leadership moves only between voters of equal priority. Raft would return it from a lower priority, and
/// gives it to a higher one by itself.</remarks>
internal sealed class LeaderBalancer(PlacementContext context, NodeTracker tracker)
{
    // With flushes in fewer seconds of the window, one outlier could be the typical latency.
    private const int FlushSecondsMin = 3;
    private readonly SortedDictionary<long, Transfer> _ordered = [];
    private readonly SortedDictionary<long, (ChooseLeader Choice, TimeSpan Deadline)> _chosen = [];

    // Until when a group that this node gave away is not moved for balance, should it come back.
    private readonly SortedDictionary<long, TimeSpan> _keptUntil = [];
    private TimeSpan _refusesLeadersUntil;
    private bool _hasRestarted = context.Node.ReplicaCount > 0;
    private long? _askedAt;

    public bool IsBusy => _ordered.Count > 0;

    public TimeSpan FlushLatency { get; private set; }

    public bool AcceptsLeaders => !context.Node.IsDiskFull && context.Clock >= _refusesLeadersUntil
        && !State.Draining.Contains(context.Self);

    private PlacementState State => context.View.State;

    private PlacementSettings Settings => context.Settings;

    public void Received(LeaderOrder order)
    {
        if (context.Node.StatusOf(order.Group) is { } status)
        {
            _ordered[order.Group.Value] = new(order, status.Raft.CommitIndex, context.Clock + Settings.Interval);
        }
    }

    /// <summary>Records an operator's transfer, so that no later spreading undoes it.</summary>
    public void Received(ChooseLeader choice) =>
        _chosen[choice.Group.Value] = (choice, context.Clock + Settings.StuckAfter);

    /// <param name="local">The placed groups on this node.</param>
    public void Step(IReadOnlyList<PlacedGroup> local)
    {
        foreach (Transfer transfer in _ordered.Values.ToArray())
        {
            if (context.Clock >= transfer.Deadline || TryStart(transfer))
            {
                _ordered.Remove(transfer.Order.Group.Value);
            }
        }

        foreach ((long id, (ChooseLeader choice, TimeSpan deadline)) in _chosen.ToArray())
        {
            if (!State.HasRecord || context.Clock >= deadline || State.Roster.Leaders.Contains(new(id, choice.Node)))
            {
                _chosen.Remove(id);
            }
            else
            {
                context.Submit(choice);
            }
        }

        // The wait keeps leaders off a node that restarts again and again.
        if (_hasRestarted && State.HasRecord && context.Clock >= Settings.BalanceAfter)
        {
            _askedAt ??= State.Version;
            _hasRestarted = local.FirstOrDefault(group => group.Name != group.Store) is { } partition
                && State.Unspread.GetValueOrDefault(partition.Store) <= _askedAt;
            if (_hasRestarted)
            {
                context.Submit(new SpreadLeaders(context.Self));
            }
        }
    }

    /// <summary>Compares this node's flushes and leaders with those of its peers.</summary>
    public void Observe(Instant now, int ownLeaders)
    {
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
        tracker.Of(decision.Target).HandedOver();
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
    public Decision? DecideIfUnbalanced(LedGroup group, int ownLeaders)
    {
        // A new leader would start its wait for a dead voter from the beginning.
        if (_keptUntil.ContainsKey(group.Id.Value) || !State.Unspread.IsEmpty
            || group.Members.Any(member => member.Votes && !group.IsActive(member.Id)))
        {
            return null;
        }

        PeerHealth? target = Candidates(group)
            .Where(voter => tracker.Of(voter.Id) is var peer
                && ownLeaders - peer.Leaders >= 2 && peer.LighterFor >= Settings.BalanceAfter
                && !PeerHealth.IsMuchSlower(peer.Report!.FlushLatency, FlushLatency)
                && Obstacle(group, voter) is null)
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

    // The wait also leaves a leader where an operator has just put it.
    private IEnumerable<RaftMember> Candidates(LedGroup group) =>
        group.IsChanging || group.UndisturbedFor < Settings.BalanceAfter || group.Joining is not null
            ? []
            : group.Members.Where(member =>
                member.Role == MemberRole.Voter && member.Id != context.Self
                && tracker.Of(member.Id).Report is not null);

    private string? Obstacle(LedGroup group, RaftMember voter) =>
        voter.Priority != group.Status.Raft.Membership.Find(context.Self)?.Priority ? "that node has another priority"
        : State.Draining.Contains(voter.Id) ? "that node is draining"
        : !context.Node.AllowsPlacement(group.Status.Name, voter.Id) ? "a residency rule excludes that node"
        : !tracker.Of(voter.Id).Report!.AcceptsLeaders ? "that node's disk is full, or was slow recently"
        : !group.IsCaughtUp(voter.Id) || group.UptimeOf(voter.Id) < Settings.BalanceAfter
            ? "that node is behind, or has not been responding steadily"
        : null;

    // Writes wait during a transfer, so it starts only when the target is close behind.
    private bool TryStart(Transfer transfer)
    {
        (GroupId id, NodeId target) = transfer.Order;
        if (State.Find(id) is not { Move: null } group || !State.Unspread.ContainsKey(group.Store)
            || State.Draining.Contains(target) || State.Roster.Leaders.Contains(new(id.Value, context.Self))
            || context.Node.StatusOf(id) is not { } status || !MembershipDriver.IsSettled(status)
            || !SwapCheck.HasReached(status, target, transfer.Mark))
        {
            return false;
        }

        context.Logger.SpreadingLeader(group.Name, target.Value);
        context.Node.TransferLeadership(id, target);
        return true;
    }

    private sealed record Transfer(LeaderOrder Order, LogIndex Mark, TimeSpan Deadline);
}
