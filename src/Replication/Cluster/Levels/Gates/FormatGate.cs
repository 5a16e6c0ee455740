using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Levels.Gates;

/// <summary>Moves a group to the format of the cluster's level with one log entry. Requests wait here until the group
/// has a format that serves. The same kind of entry starts a new epoch after a quorum recovery. Stepped by the group's
/// executor.</summary>
internal abstract class FormatGate
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SegmentPoll = TimeSpan.FromMilliseconds(10);

    // Founders that fail to agree must not block a new group for ever.
    private static readonly TimeSpan MaxFirstWait = TimeSpan.FromSeconds(4);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private Term _segmentTerm;
    private Instant _warnAt;
    private Instant? _firstWaitEndsAt;
    private int _announced;
    private bool _isHolding;

    /// <summary>Gets or sets what the node knows of the cluster's level. It is set before the group runs.</summary>
    public NodeLevel Level { get; set; } = new();

    /// <summary>Gets the format of the published state. Thread-safe.</summary>
    public abstract int Format { get; }

    /// <summary>Gets whether the group is new or has old data, and this node has not applied the entry that lets it
    /// serve. Thread-safe.</summary>
    public bool AwaitsFormat => Format < FormatLevels.OldestGroupFormat && HasFormats;

    /// <summary>Gets whether the group is on the built-in engine. A custom one stays in the first format.</summary>
    protected abstract bool HasFormats { get; }

    /// <summary>Gets whether the group has never applied a command.</summary>
    protected abstract bool IsNew { get; }

    private int LevelFormat => FormatLevels.GroupFormatOf(IsNew ? Level.OfNewGroups : Level.Recorded);

    /// <summary>Tells whether the group was recovered since the current epoch began, or ever if there is none.
    /// </summary>
    protected abstract bool IsRecovered(Term term);

    /// <summary>Writes wait for the first format, and for a new epoch or segment.</summary>
    public bool HoldsWrites(ReplicaGroup group) =>
        _isHolding = AwaitsFormat || (HasFormats && (IsRecovered(group.Raft.CurrentTerm) || AwaitsSegment(group)));

    /// <summary>Reads wait for the first format. A witness applies nothing, and reads only to change the members.
    /// </summary>
    public bool HoldsReads(ReplicaGroup group) => AwaitsFormat && !group.IsWitness;

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        if (!HasFormats)
        {
            return Instant.Never;
        }

        Instant deadline = Instant.Never;
        (int current, Term term) = (Format, group.Raft.CurrentTerm);
        _firstWaitEndsAt ??= leads ? turn.Now + MaxFirstWait : null;
        int target = leads ? Math.Max(current, LevelFormat) : current;
        if (leads && Level.IsFounding && AwaitsFormat && IsNew && turn.Now < _firstWaitEndsAt)
        {
            // The founders are about to agree on a level, whose format the first write should already have.
            deadline = _firstWaitEndsAt.Value;
        }
        else if (leads && (target > current || IsRecovered(term)))
        {
            Propose(group, turn, target);
            deadline = _proposer.ReadyAt;
        }
        else if (_segmentTerm != term && group.Raft.Role == RaftRole.Leader && !AwaitsFormat
            && NeedsSegment(term, _isHolding))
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

        if (_isHolding && !HoldsWrites(group))
        {
            group.Slot.Wake();
        }

        return deadline;
    }

    /// <summary>Tells whether the leader must ignore a learner whose release lacks the group's format. That learner
    /// therefore never becomes a voter.</summary>
    public bool Ignores(ReplicaGroup group, TurnContext turn, NodeId peer)
    {
        if (group.Raft.Role != RaftRole.Leader || group.Raft.Membership.IsVoter(peer)
            || FormatLevels.GroupFormatOf(turn.Transport.LevelOf(peer)) >= Format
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

    private void Propose(ReplicaGroup group, TurnContext turn, int format)
    {
        if (turn.Now < _proposer.ReadyAt)
        {
            return;
        }

        if (format > Math.Max(Format, _announced) && !IsNew)
        {
            _announced = format;
            turn.Logger.UpgradingFormat(group.Name, format);
        }

        _proposer.Propose(group, EntryFor(group, turn, format));
    }
}
