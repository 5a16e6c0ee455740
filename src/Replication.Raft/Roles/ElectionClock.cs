using Replication.Raft.Determinism;
using Replication.Raft.Primitives;

namespace Replication.Raft.Roles;

/// <summary>
/// When a node that doesn't lead stands for election, and how long it trusts the leader it heard (thesis §3.4,
/// §4.2.3).
/// </summary>
internal sealed class ElectionClock
{
    private readonly RaftConfig _config;
    private readonly SplitMix64 _random;
    private readonly LocalHealth _health;
    private TimeSpan _patience;
    private int _rank;
    private bool _isEarly;
    private TimeSpan _timeout;
    private Instant _heardAt;
    private bool _hasHeard;
    private bool _hasOverslept;
    private TimeSpan _leaseDuration;
    private TimeSpan _pause;
    private TimeSpan _grace;
    private Instant _deadline;
    private Instant _promisedUntil;

    /// <summary>Creates the clock.</summary>
    /// <param name="config">The settings.</param>
    /// <param name="random">The core's random numbers.</param>
    /// <param name="health">Tells how much longer a leader is waited for.</param>
    public ElectionClock(RaftConfig config, SplitMix64 random, LocalHealth health)
    {
        _config = config;
        _random = random;
        _health = health;
    }

    /// <summary>Gets when the node stands for election unless it hears a leader.</summary>
    public Instant Deadline => Instant.Max(_deadline + _grace, _promisedUntil);

    /// <summary>Gets until when <see cref="HasPromised"/> holds.</summary>
    public Instant PromisedUntil => _promisedUntil;

    /// <summary>Draws the first timeout.</summary>
    /// <param name="membership">Who belongs to the group.</param>
    /// <param name="now">The current moment.</param>
    public void Begin(Membership membership, Instant now)
    {
        Draw(now);

        // Before it went down it may have promised, and it doesn't know when.
        _promisedUntil = now + _leaseDuration;
        bool isAlone = membership.Members.Count(member => member.Votes) == 1;
        if (isAlone && !membership.IsJoint && membership.IsVoter(_config.NodeId))
        {
            // Nobody else can lead: waiting would gain nothing.
            _deadline = now;
        }
    }

    /// <summary>Finds this node's rank among the voters, by their priorities; counts from the next timeout
    /// on.</summary>
    /// <param name="membership">Who belongs to the group.</param>
    /// <remarks>
    /// A voter waits one span of the timeout longer for each distinct priority above its own, so that the ranks stand
    /// one after the other; priority 0 waits two whole timeouts on top, until every other has had its turn.
    /// </remarks>
    public void RankIn(Membership membership)
    {
        int own = membership.Find(_config.NodeId)?.Priority ?? int.MaxValue;
        _rank = membership.Members
            .Where(member => member.Role == MemberRole.Voter && member.Priority > own)
            .Select(member => member.Priority).Distinct().Count();
        _patience = _rank * (_config.ElectionTimeoutMax - _config.ElectionTimeoutMin);
        _patience += own == 0 && _rank > 0 ? 2 * _config.ElectionTimeoutMax : TimeSpan.Zero;
        _leaseDuration = membership.LeaseDuration;
    }

    /// <summary>Draws a new timeout and waits for all of it.</summary>
    /// <param name="now">The current moment.</param>
    public void Draw(Instant now)
    {
        long span = (_config.ElectionTimeoutMax - _config.ElectionTimeoutMin).Ticks;
        _timeout = _config.ElectionTimeoutMin + _patience + TimeSpan.FromTicks(_random.NextBelow(span + 1));
        _pause = TimeSpan.Zero;
        _isEarly = false;
        _deadline = now + _timeout;
    }

    /// <summary>Waits for the whole of the drawn timeout again.</summary>
    /// <param name="now">The current moment.</param>
    public void Restart(Instant now)
    {
        _isEarly = false;
        _deadline = now + _timeout + _pause;
    }

    /// <summary>Notes a sign of life of the current leader.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="pause">How much later than usual the next one comes.</param>
    public void LeaderHeard(Instant now, TimeSpan pause)
    {
        _pause = pause;
        _grace = _health.Grace(now);
        _heardAt = now;
        _hasHeard = true;
        _hasOverslept = false;
        _promisedUntil = now + _leaseDuration;
        Restart(now);
    }

    /// <summary>Waits for the leader for one more timeout if this node has not run when the first one ended: what came
    /// meanwhile may be unread, or the leader may have stood still with it. Once for each silence (decision
    /// 0038).</summary>
    /// <param name="now">The current moment.</param>
    public void RestartIfOverslept(Instant now)
    {
        if (_hasHeard && !_hasOverslept && now - Deadline > _config.HeartbeatInterval)
        {
            _hasOverslept = true;
            _grace = _health.Grace(now);
            _deadline = now + _timeout;
        }
    }

    /// <summary>Gets whether this node promised a leader to vote for nobody yet, itself included, unless that leader
    /// gives way (thesis §6.4.1).</summary>
    /// <param name="now">The current moment.</param>
    /// <remarks>Neither another term nor a restart takes the promise back.</remarks>
    public bool HasPromised(Instant now) => now < _promisedUntil;

    /// <summary>Waits for the leader no longer than usual: it may be gone.</summary>
    /// <param name="now">The current moment.</param>
    /// <returns>Whether it would have waited longer.</returns>
    public bool EndPause(Instant now)
    {
        bool wasPaused = _pause > TimeSpan.Zero;
        if (wasPaused)
        {
            _pause = TimeSpan.Zero;
            Restart(now);
        }

        return wasPaused;
    }

    /// <summary>Waits for the leader no longer than a healthy node would: there is another sign that it is gone. If
    /// that time is over, this node stands soon, and not at the same moment as others.</summary>
    /// <param name="now">The current moment.</param>
    public void EndGrace(Instant now)
    {
        if (_grace > TimeSpan.Zero)
        {
            _deadline = Instant.Min(_deadline + _grace, Instant.Max(_deadline, DrawEarly(now)));
            _grace = TimeSpan.Zero;
        }
    }

    /// <summary>The leader closed its connection. Others learn of it at the same time: each grants pre-votes from now
    /// on, and stands within one or two heartbeats instead of an election timeout, those of lower priority after
    /// the others.</summary>
    /// <param name="now">The current moment.</param>
    /// <remarks>If the leader is well, a majority still hears it and grants nothing. With leases the whole timeout
    /// passes.</remarks>
    public void LeaderClosed(Instant now)
    {
        if (!_hasHeard || _leaseDuration > TimeSpan.Zero)
        {
            return;
        }

        _hasHeard = false;
        Instant early = DrawEarly(now);
        if (early < _deadline + _grace)
        {
            _deadline = early;
            _grace = TimeSpan.Zero;
            _isEarly = true;
        }
    }

    /// <summary>Lets another go first that this node would vote for, instead of standing beside it; once.</summary>
    /// <param name="now">The current moment.</param>
    public void GiveWay(Instant now)
    {
        if (_isEarly)
        {
            _isEarly = false;
            _deadline = now + (2 * _config.HeartbeatInterval);
        }
    }

    /// <summary>Forgets the leader.</summary>
    public void LeaderGone()
    {
        _hasHeard = false;
        _pause = TimeSpan.Zero;
        _grace = TimeSpan.Zero;
    }

    /// <summary>Gets whether a leader was heard within the shortest election timeout.</summary>
    /// <param name="now">The current moment.</param>
    /// <remarks>
    /// Such a node ignores requests for votes, so that one that was cut off disrupts nobody (thesis §4.2.3).
    /// </remarks>
    public bool HearsLeader(Instant now) => _hasHeard && now < _heardAt + _config.ElectionTimeoutMin + _pause;

    private Instant DrawEarly(Instant now)
    {
        TimeSpan beat = _config.HeartbeatInterval;
        return now + (beat / 4) + (_rank * 2 * beat) + TimeSpan.FromTicks(_random.NextBelow(beat.Ticks + 1));
    }
}
