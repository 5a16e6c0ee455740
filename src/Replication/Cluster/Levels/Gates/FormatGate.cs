using Replication.Cluster.Levels.Legacy;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Levels.Gates;

/// <summary>Moves a group to a newer format with one log entry, once the cluster's level allows it or every member has
/// agreed. The same kind of entry starts a new epoch after a quorum recovery. Stepped by the group's executor.
/// </summary>
internal abstract class FormatGate(NodeId self)
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SegmentPoll = TimeSpan.FromMilliseconds(10);

    // A leader that does not upgrade a new group must not block its reads for ever.
    private static readonly TimeSpan MaxFirstWait = TimeSpan.FromSeconds(4);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private readonly FormatNegotiation _negotiation = new(self);
    private Term _term;
    private Term _segmentTerm;
    private Instant _warnAt;
    private Instant? _firstWaitEndsAt;
    private int _announced;
    private bool _isHolding;

    /// <summary>Gets or sets what the node knows of the cluster's level. It is set before the group runs.</summary>
    public NodeLevel Level { get; set; } = new();

    /// <summary>Gets the format of the published state. Thread-safe.</summary>
    public abstract int Format { get; }

    /// <summary>Gets whether the format is one that the members can raise without the cluster's record.</summary>
    public bool IsNegotiating => Format < FormatNegotiation.LastFormat;

    /// <summary>Gets whether this node's settings and engine allow the next format.</summary>
    public bool IsWilling => AllowedFormat >= NextFormat;

    /// <summary>Gets the newest negotiated format that this node's settings and engine allow.</summary>
    protected abstract int AllowedFormat { get; }

    /// <summary>Gets the oldest format that this gate could move the group to.</summary>
    protected abstract int NextFormat { get; }

    /// <summary>Gets whether the group has never applied a command.</summary>
    protected abstract bool IsNew { get; }

    private int LevelFormat => FormatLevels.GroupFormatOf(IsNew ? Level.OfNewGroups : Level.Recorded);

    /// <summary>Tells whether the group was recovered since the current epoch began, or ever if there is none.
    /// </summary>
    protected abstract bool IsRecovered(Term term);

    /// <summary>Names the nodes that have not agreed, as far as this node knows. Thread-safe.</summary>
    public string NameMissing(NodeId leader)
    {
        // A leader that does not poll is itself the obstacle.
        long[] nodes = !IsWilling ? [self.Value]
            : _negotiation.WaitingFor is { Length: > 0 } known ? known : [leader.Value];
        return $"{(nodes.Length == 1 ? "node" : "nodes")} {string.Join(", ", nodes)}";
    }

    /// <summary>Writes wait for a new epoch or segment, for the gate's first entry, and, so that the first write to
    /// a new group already has the newest format, briefly for the members' replies.</summary>
    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => _isHolding = Format > GroupFormat.First
        ? IsRecovered(group.Raft.CurrentTerm) || AwaitsSegment(group)
        : _term != group.Raft.CurrentTerm
            ? Agrees(turn) || IsRecovered(group.Raft.CurrentTerm)
            : _proposer.IsInFlight || IsNewGroupWaiting(group, turn);

    /// <summary>Reads of a new group wait for its format, so that no backup or link sees an older one.</summary>
    public bool HoldsReads(ReplicaGroup group, TurnContext turn) => AwaitsLevel(group, turn);

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        int current = Format;
        if (current >= FormatNegotiation.LastFormat && !Level.IsPastRevisions)
        {
            Level.GroupUpgraded();
        }

        _firstWaitEndsAt = group.Raft.Leader.IsNone ? null : _firstWaitEndsAt ?? turn.Now + MaxFirstWait;
        _negotiation.Observe(group.Raft.CurrentTerm, current);
        if (leads && _term != group.Raft.CurrentTerm)
        {
            _term = group.Raft.CurrentTerm;
            _negotiation.Lead(turn.Now);
        }

        int target = current < FormatNegotiation.LastFormat ? Negotiate(group, turn, leads) ?? current : current;
        if (target >= FormatNegotiation.LastFormat && leads)
        {
            target = Math.Max(target, LevelFormat);
        }

        Instant deadline = Instant.Never;
        Term term = group.Raft.CurrentTerm;
        if (leads && (target > current || (current > GroupFormat.First && IsRecovered(term))))
        {
            Propose(group, turn, target);
            deadline = _proposer.ReadyAt;
        }
        else if (_segmentTerm != term && group.Raft.Role == RaftRole.Leader && NeedsSegment(term, _isHolding))
        {
            if (PostponesSegment(term, turn.Now))
            {
                deadline = turn.Now + SegmentPoll;
            }
            else
            {
                // It needs no applied state, and so commits together with the leader's first entry.
                _segmentTerm = term;
                Propose(group, turn, current);
            }
        }
        else if (leads && IsNewGroupWaiting(group, turn))
        {
            // Later polls use the turns that heartbeats cause anyway.
            deadline = _negotiation.PollAt;
        }

        if (_isHolding && !HoldsWrites(group, turn))
        {
            group.Slot.Wake();
        }

        return deadline;
    }

    /// <inheritdoc cref="IGroupDuties.Intercept"/>
    public bool Intercept(ReplicaGroup group, TurnContext turn, NodeId from, PeerMessage message)
    {
        if (message is not FormatReport report)
        {
            return Refuses(group, turn, from);
        }

        _negotiation.Received(group, turn, from, report, OwnFormat(turn));
        return true;
    }

    /// <summary>Tells whether the history still needs this leader's random bits, which the entry carries.</summary>
    protected abstract bool NeedsSegment(Term term, bool hasWrites);

    /// <summary>Tells whether that entry, and the writes behind it, wait a little longer for what it should carry.
    /// </summary>
    protected virtual bool PostponesSegment(Term term, Instant now) => false;

    /// <summary>Encodes the entry that moves the group to a format, and starts an epoch if one is due.</summary>
    protected abstract byte[] EntryFor(ReplicaGroup group, TurnContext turn, int format);

    // The entry is tried once per term. If it fails, the writes go ahead in a segment whose id is their time.
    private bool AwaitsSegment(ReplicaGroup group)
    {
        Term term = group.Raft.CurrentTerm;
        if (!NeedsSegment(term, hasWrites: true))
        {
            return false;
        }

        if (_segmentTerm != term && !_isHolding)
        {
            group.Slot.Wake();
        }

        return _segmentTerm != term || _proposer.IsInFlight;
    }

    private int OwnFormat(TurnContext turn) => FormatNegotiation.Supported(turn, self, AllowedFormat);

    private bool Agrees(TurnContext turn) => OwnFormat(turn) >= NextFormat;

    private bool AwaitsLevel(ReplicaGroup group, TurnContext turn) =>
        Format == GroupFormat.First && IsNew && (Level.IsFounding || Level.Promised != ClusterLevel.None)
        && !group.Raft.Leader.IsNone && turn.Now < (_firstWaitEndsAt ?? Instant.Never) && Agrees(turn);

    private bool IsNewGroupWaiting(ReplicaGroup group, TurnContext turn) => AwaitsLevel(group, turn)
        || (IsNew && turn.Now < _negotiation.LeadsSince + group.Config.ElectionTimeoutMax && Agrees(turn));

    // A leader ignores a learner of an older release, which therefore never becomes a voter.
    private bool Refuses(ReplicaGroup group, TurnContext turn, NodeId peer)
    {
        if (group.Raft.Role != RaftRole.Leader || group.Raft.Membership.IsVoter(peer)
            || turn.Transport.SupportsFormat(peer, Format) || !turn.Transport.SupportsFormat(self, Format)
            || group.Raft.Membership.Find(peer) is null)
        {
            return false;
        }

        if (turn.Now >= _warnAt)
        {
            _warnAt = turn.Now + WarningInterval;
            turn.Logger.OldMemberIgnored(group.Name, peer.Value);
        }

        return true;
    }

    // Returns the newer format that every member has agreed to, if there is one.
    private int? Negotiate(ReplicaGroup group, TurnContext turn, bool leads)
    {
        if (!Agrees(turn))
        {
            _negotiation.Decline();
            return null;
        }

        if (!leads)
        {
            return null;
        }

        // The catalog places groups only after every node has agreed.
        const int Last = FormatNegotiation.LastFormat;
        int decided = group.Presence is not null ? Last : Math.Min(LevelFormat, Last);
        if (decided >= NextFormat && OwnFormat(turn) >= decided)
        {
            return decided;
        }

        int? agreed = _negotiation.Run(group, turn, OwnFormat(turn), NextFormat, IsNewGroupWaiting(group, turn));

        // The founders are about to allow a newer format than the members can agree to.
        return Level.IsFounding && AwaitsLevel(group, turn) ? null : agreed;
    }

    private void Propose(ReplicaGroup group, TurnContext turn, int format)
    {
        if (turn.Now < _proposer.ReadyAt)
        {
            return;
        }

        if (format > Math.Max(Format, _announced) && !IsNew)
        {
            _announced = format;
            if (NextFormat == GroupFormat.Revisions)
            {
                turn.Logger.EnablingRevisions(group.Name);
            }

            if (format >= GroupFormat.Upgraded)
            {
                turn.Logger.UpgradingFormat(group.Name, format);
            }
        }

        _negotiation.End();
        _proposer.Propose(group, EntryFor(group, turn, format));
    }
}
