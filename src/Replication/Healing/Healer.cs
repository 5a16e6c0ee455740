using Microsoft.Extensions.Logging;
using Replication.Groups;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Healing;

/// <summary>A node's self-healing: observes the groups that the node leads, exchanges reports with its peers, and makes
/// one change at a time. Stepped, with one owner.</summary>
/// <remarks>It reads published statuses and never wakes a group to observe it. It stores nothing, so a restart or a new
/// leader starts every wait again.</remarks>
internal sealed class Healer
{
    private const int AttemptIntervals = 10;
    private const int PollsPerInterval = 12;

    // With flushes in fewer seconds of the window, one outlier could be the typical latency.
    private const int FlushSecondsMin = 3;
    private readonly IHealingNode _node;
    private readonly HealingSettings _settings;
    private readonly DecisionLog _log;
    private readonly HealingTurn _turn;
    private readonly VoterReplacement _replacement;
    private readonly LeaderPlacement _placement;
    private readonly SortedDictionary<NodeId, PeerHealth> _peers = [];
    private readonly SortedDictionary<long, LedGroup> _led = [];

    // Until when a group that this node gave away is not moved for balance, should it come back.
    private readonly SortedDictionary<long, TimeSpan> _pinnedUntil = [];
    private HealingAttempt? _attempt;
    private Instant? _steppedAt;

    // Counts only the time in which this node was running: what it missed during a pause is no silence of a peer.
    private TimeSpan _clock;
    private TimeSpan _intervalEndsAt;
    private TimeSpan _flushLatency;
    private TimeSpan _refusesLeadersUntil;

    public Healer(IHealingNode node, HealingSettings settings, ILogger logger)
    {
        (_node, _settings) = (node, settings);
        _log = new DecisionLog(logger, settings.ReplaceVoterAfter);
        _turn = new HealingTurn(node.Id, settings);
        _replacement = new VoterReplacement(node, settings, id => _peers[id]);
        _placement = new LeaderPlacement(node, settings, id => _peers[id]);
    }

    /// <summary>Notes that a peer has sent a message of any kind.</summary>
    public void Heard(NodeId from)
    {
        if (_peers.TryGetValue(from, out PeerHealth? peer))
        {
            peer.IsHeardDirectly = true;
            peer.IsAlive();
        }
    }

    public void Received(NodeId from, HealthReport report)
    {
        if (!_peers.TryGetValue(from, out PeerHealth? sender))
        {
            return;
        }

        sender.Received(report);
        foreach (PeerHealth peer in _peers.Values.Where(peer => report.Heard.Contains(peer.Id.Value)))
        {
            peer.IsAlive();
        }
    }

    /// <summary>Observes, decides and acts. Returns when it wants the next step.</summary>
    public Instant Step(Instant now)
    {
        _clock += new TimeSpan(Math.Min((now - (_steppedAt ?? now)).Ticks, 2 * _settings.Interval.Ticks));
        _steppedAt = now;
        bool isNewInterval = _clock >= _intervalEndsAt;
        HealingActivity activity = _turn.Activity;
        if (FinishAttempt() || isNewInterval)
        {
            Observe(now, isNewInterval);
            if (_attempt is null)
            {
                Act();
            }
        }

        _intervalEndsAt = isNewInterval ? _clock + _settings.Interval : _intervalEndsAt;
        if (isNewInterval || activity != _turn.Activity)
        {
            SendReports();
        }

        return now + (_attempt is null ? _intervalEndsAt - _clock : _settings.Interval / PollsPerInterval);
    }

    private bool FinishAttempt()
    {
        if (_attempt is not { } attempt
            || !attempt.HasEnded(_node.StatusOf(attempt.Group.Id), _clock, out string? failure))
        {
            return false;
        }

        _log.Ended(attempt.Group, attempt.Decision, failure);
        attempt.Group.RetryAt = failure is null ? _clock : _clock + _settings.MoveLeaderAfter;
        _turn.Used(_clock);
        _attempt = null;
        return true;
    }

    private void Observe(Instant now, bool isNewInterval)
    {
        HashSet<NodeId> members = [];
        HashSet<long> led = [];
        foreach (GroupId id in _node.Groups)
        {
            if (_node.StatusOf(id) is not { } status || status.Raft.Membership.Find(_node.Id) is null)
            {
                continue;
            }

            foreach (RaftMember member in status.Raft.Membership.Members)
            {
                if (member.Id != _node.Id && members.Add(member.Id) && !_peers.ContainsKey(member.Id))
                {
                    _peers.Add(member.Id, new PeerHealth(member.Id, _settings, _clock));
                }
            }

            if (status.Raft.Role == RaftRole.Leader)
            {
                led.Add(id.Value);
                Track(id, status).Observe(status, _clock, isNewInterval);
            }
        }

        RemoveWhere(_peers, id => !members.Contains(id));
        RemoveWhere(_pinnedUntil, id => _pinnedUntil[id] <= _clock);
        RemoveWhere(_led, id => !led.Contains(id)).ForEach(id => _log.Forget(new GroupId(id)));
        TimeSpan? latency = isNewInterval && _node.ReadFlushes(now) is { Seconds: >= FlushSecondsMin } flushes
            ? flushes.Typical
            : null;
        _flushLatency = latency ?? _flushLatency;
        foreach (PeerHealth peer in _peers.Values)
        {
            peer.Advance(_clock, _led.Count);
            if (latency is not null)
            {
                peer.CompareFlushes(_flushLatency);
            }
        }
    }

    private LedGroup Track(GroupId id, GroupStatus status) =>
        _led.TryGetValue(id.Value, out LedGroup? group) && group.Status.Raft.CurrentTerm == status.Raft.CurrentTerm
            ? group
            : _led[id.Value] = new LedGroup(id, status, _clock);

    private void Act()
    {
        if (Choose() is not var (group, decision))
        {
            _turn.Release(_clock);
            return;
        }

        if (!_turn.TryTake(_clock, _peers.Values))
        {
            return;
        }

        if (decision.Goal != HealingGoal.ReplaceVoter)
        {
            _peers[decision.Target].HandedOver();
            _pinnedUntil[group.Id.Value] = _clock + _settings.MoveCooldown;
        }

        // A node that leads nothing may look fast only because it has less to do.
        _refusesLeadersUntil =
            decision.Goal == HealingGoal.LeaveSlowNode ? _clock + _settings.MoveCooldown : _refusesLeadersUntil;
        _log.Acting(group, decision);
        _attempt = new HealingAttempt(_node, group, decision, _clock + (AttemptIntervals * _settings.Interval));
    }

    // Gets the most urgent action that is possible, and logs the decisions that will not be carried out.
    private (LedGroup Group, Decision Decision)? Choose()
    {
        (LedGroup Group, Decision Decision)? best = null;
        bool hasBalanced = false;
        foreach (LedGroup group in _led.Values.Where(group => group.RetryAt <= _clock))
        {
            // Only a move that the catalog has recorded may change a placed group's members.
            Consider(group, group.Status.IsPlaced ? null : _replacement.Decide(group));
            Consider(group, _placement.DecideIfSlow(group, _flushLatency));

            // Each move changes the counts that the next one depends on.
            if (!hasBalanced && !_pinnedUntil.ContainsKey(group.Id.Value)
                && _placement.DecideIfUnbalanced(group, _led.Count, _flushLatency) is { } move)
            {
                hasBalanced = true;
                Consider(group, move);
            }
        }

        return best;

        void Consider(LedGroup group, Decision? decision)
        {
            if (decision is not null && (decision.Obstacle is not null || _settings.IsDryRun))
            {
                _log.NotActing(group, decision, _clock);
            }
            else if (decision is not null && (best is null || decision.Goal < best.Value.Decision.Goal))
            {
                best = (group, decision);
            }
        }
    }

    private void SendReports()
    {
        HealthReport report = new(
            _led.Count, _flushLatency, !_node.IsDiskFull && _clock >= _refusesLeadersUntil, _turn.Activity,
            [.. _peers.Values.Where(peer => peer.IsHeardDirectly).Select(peer => (long)peer.Id.Value)]);
        foreach (PeerHealth peer in _peers.Values)
        {
            peer.IsHeardDirectly = false;
            if (_node.Transport.ProtocolVersionOf(peer.Id) >= HealthReport.ProtocolVersion)
            {
                _node.Transport.Send(peer.Id, report);
            }
        }
    }

    private static List<TKey> RemoveWhere<TKey, TValue>(SortedDictionary<TKey, TValue> map, Func<TKey, bool> isGone)
        where TKey : notnull
    {
        List<TKey> gone = [.. map.Keys.Where(isGone)];
        gone.ForEach(key => map.Remove(key));
        return gone;
    }
}
