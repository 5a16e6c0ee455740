using Replication.Cluster.Nodes;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Placement;

/// <summary>The replacements and leader moves that nobody asked for: observes the groups that this node leads, takes
/// turns with its peers, and starts one action at a time.</summary>
/// <remarks>It stores nothing, so a restart or a new leader starts every wait again.</remarks>
internal sealed class SelfHealing(
    PlacementContext context, NodeTracker tracker, LeaderBalancer balancer, UnplacedGroups unplaced)
{
    private readonly DecisionLog _log = new(context.Logger, context.Settings.DeadAfter);
    private readonly HealingTurn _turn = new(context.Self, context.Settings);
    private readonly VoterReplacement _replacement = new(context, tracker.Of);
    private readonly SortedDictionary<long, LedGroup> _led = [];
    private Attempt? _attempt;

    public bool IsBusy => _attempt is not null;

    private PlacementState State => context.View.State;

    // The catalog's leader has next to no load.
    private int Leaders => _led.Count - (_led.ContainsKey(context.Node.CatalogId.Value) ? 1 : 0);

    public void Step(Instant now)
    {
        HealingActivity activity = _turn.Activity;
        if (FinishAttempt() || context.IsNewInterval)
        {
            Observe();
            balancer.Observe(now, Leaders);
            if (_attempt is null)
            {
                Act();
            }
        }

        if (context.IsNewInterval || activity != _turn.Activity)
        {
            HealthReport report = new(
                Leaders, balancer.FlushLatency, balancer.AcceptsLeaders, _turn.Activity,
                [.. tracker.Heard.Select(peer => (long)peer.Value)]);
            foreach (PeerHealth peer in tracker.Peers
                .Where(peer => context.Node.Transport.IsConnectedTo(peer.Id)))
            {
                context.Node.Transport.Send(peer.Id, report);
            }
        }
    }

    private static bool HasSucceeded(Decision decision, GroupStatus status) => decision.Members is not { } members
        ? status.Raft.Leader == decision.Target
        : MembershipDriver.IsCommitted(status) && status.Raft.Membership.Find(decision.Target) is not null
            && status.Raft.Membership.Members.VoterIds().SequenceEqual(members.VoterIds());

    private bool FinishAttempt()
    {
        if (_attempt is not var (group, decision, driver, deadline))
        {
            return false;
        }

        string? failure = null;
        if (context.Node.StatusOf(group.Id) is not { } status)
        {
            failure = "the group was removed";
        }
        else if (!HasSucceeded(decision, status))
        {
            driver.Poll(status);
            NodeId leader = status.Raft.Leader;
            failure = driver.Refusal != RejectReason.None ? $"the group refused it with {driver.Refusal}"
                : !leader.IsNone && leader != context.Self ? $"node {leader} became the leader"
                : context.Clock >= deadline ? "it timed out"
                : null;
            if (failure is null)
            {
                return false;
            }
        }

        _log.Ended(group, decision, failure);
        group.RetryAt = failure is null ? context.Clock : context.Clock + context.Settings.BalanceAfter;
        _turn.Used(context.Clock);
        (_attempt, unplaced.Healing) = (null, null);
        return true;
    }

    private void Observe()
    {
        HashSet<long> led = [];
        foreach (GroupId id in context.Node.Groups)
        {
            GroupStatus? status = context.Node.StatusOf(id);
            if (status is { Raft.Role: RaftRole.Leader } && status.Raft.Membership.Find(context.Self) is not null)
            {
                led.Add(id.Value);
                Track(id, status).Observe(status, context.Clock, context.IsNewInterval);
            }
        }

        foreach (long id in _led.Keys.Where(id => !led.Contains(id)).ToArray())
        {
            _led.Remove(id);
            _log.Forget(new GroupId(id));
        }
    }

    private LedGroup Track(GroupId id, GroupStatus status) =>
        _led.TryGetValue(id.Value, out LedGroup? group) && group.Status.Raft.CurrentTerm == status.Raft.CurrentTerm
            ? group
            : _led[id.Value] = new LedGroup(id, status, context.Clock);

    private void Act()
    {
        if (Choose() is not var (group, decision))
        {
            _turn.Release(context.Clock);
        }
        else if (_turn.TryTake(context.Clock, tracker.Peers))
        {
            _log.Acting(group, decision);
            MembershipDriver driver = new(context, group.Id, group.Status.Raft.CurrentTerm);
            _attempt = new Attempt(group, decision, driver, context.Clock + context.Settings.AbandonAfter);
            if (decision.Members is { } members)
            {
                Replace(group, members, driver);
            }
            else
            {
                balancer.Move(group, decision);
            }
        }
    }

    private void Replace(LedGroup group, RaftMember[] members, MembershipDriver driver)
    {
        group.Proposed = members;
        if (State.HasRecord && group.Id == context.Node.CatalogId)
        {
            context.Submit(State.Roster.ChangeTo(members));
        }
        else if (State.Roster.Find(group.Id) is not null)
        {
            unplaced.Healing = (group.Id, group.Members, members);
        }
        else
        {
            driver.Propose(group.Status, members);
        }
    }

    // Gets the most urgent action that is possible, and logs the decisions that will not be carried out.
    private (LedGroup Group, Decision Decision)? Choose()
    {
        (LedGroup Group, Decision Decision)? best = null;
        IEnumerable<GroupId> led = _led.Values.Select(group => group.Id);
        bool hasBalanced = false;
        foreach (LedGroup group in _led.Values.Where(group => group.RetryAt <= context.Clock))
        {
            Consider(group, DecideReplacement(group));
            if (group.Id == context.Node.CatalogId)
            {
                continue;
            }

            Consider(group, balancer.DecideIfSlow(group));

            // Each move changes the counts that the next one depends on.
            if (!hasBalanced && balancer.DecideIfUnbalanced(group, Leaders, led) is { } move)
            {
                hasBalanced = true;
                Consider(group, move);
            }
        }

        return best;

        void Consider(LedGroup group, Decision? decision)
        {
            if (decision is not null && (decision.Obstacle is not null || context.Settings.IsDryRun))
            {
                _log.NotActing(group, decision, context.Clock);
            }
            else if (decision is not null && (best is null || decision.Goal < best.Value.Decision.Goal))
            {
                best = (group, decision);
            }
        }
    }

    private Decision? DecideReplacement(LedGroup group)
    {
        // Only a recorded move may change a placed group.
        if (group.Status.IsPlaced || State.Find(group.Id) is not null)
        {
            return null;
        }

        // An unpinned group follows the node list, which the catalog's leader heals. Its own leader only explains.
        Decision? decision = _replacement.Decide(group);
        bool follows = State.Roster.Find(group.Id) is { IsPinned: false };
        return follows && decision?.Obstacle is null && !context.Settings.IsDryRun ? null : decision;
    }

    private sealed record Attempt(LedGroup Group, Decision Decision, MembershipDriver Driver, TimeSpan Deadline);
}
