using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Levels.Gates;

/// <summary>Moves a group to a newer format with one log entry, once the cluster's level allows it or every member has
/// agreed. The same kind of entry starts a new epoch after a quorum recovery. Stepped by the group's executor.
/// </summary>
internal abstract class FormatGate(NodeId self)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan FirstPollInterval = TimeSpan.FromMilliseconds(20);

    // An agreement expires, because the member may have been rolled back since.
    private static readonly TimeSpan AgreementLifetime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    // A leader that does not upgrade a new group must not block its reads for ever.
    private static readonly TimeSpan MaxFirstWait = TimeSpan.FromSeconds(4);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private readonly Dictionary<NodeId, (int Format, Instant AskedAt)> _agreements = [];
    private volatile long[] _waitingFor = [];
    private Term _term;
    private (Term Term, int Format) _listedIn;
    private Instant _leadsSince;
    private Instant _pollAt;
    private Instant _warnAt;
    private Instant? _firstWaitEndsAt;
    private int _announced;
    private bool _isHolding;

    /// <summary>Gets or sets what the node knows of the cluster's level. It is set before the group runs.</summary>
    public NodeLevel Level { get; set; } = new();

    /// <summary>Gets the format of the published state. Thread-safe.</summary>
    public abstract int Format { get; }

    /// <summary>Gets whether this node's settings and engine allow the next format.</summary>
    public bool IsWilling => AllowedFormat >= NextFormat;

    /// <summary>Gets the newest negotiated format that this node's settings and engine allow.</summary>
    protected abstract int AllowedFormat { get; }

    /// <summary>Gets the oldest format that this gate could move the group to.</summary>
    protected abstract int NextFormat { get; }

    /// <summary>Gets whether the group has never applied a command.</summary>
    protected abstract bool IsNew { get; }

    private int LevelFormat => FormatLevels.GroupFormatOf(IsNew ? Level.Promised : Level.Recorded);

    /// <summary>Tells whether the group was recovered since the current epoch began, or ever if there is none.
    /// </summary>
    protected abstract bool IsRecovered(Term term);

    /// <summary>Tells whether this node leads and has applied an entry of its term, and so knows the whole committed
    /// state.</summary>
    public static bool Leads(ReplicaGroup group, TurnContext turn) =>
        group.Raft.Role == RaftRole.Leader && group.AppliedId.Term == group.Raft.CurrentTerm && !turn.IsStopping;

    /// <summary>Names the nodes that have not agreed, as far as this node knows. Thread-safe.</summary>
    public string NameMissing(NodeId leader)
    {
        // A leader that does not poll is itself the obstacle.
        long[] nodes = !IsWilling ? [self.Value] : _waitingFor is { Length: > 0 } known ? known : [leader.Value];
        return $"{(nodes.Length == 1 ? "node" : "nodes")} {string.Join(", ", nodes)}";
    }

    /// <summary>Writes wait for a new epoch, for the entry that starts the first one, and, so that the first write to
    /// a new group already has the newest format, briefly for the members' replies.</summary>
    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => _isHolding = Format > GroupFormat.First
        ? IsRecovered(group.Raft.CurrentTerm)
        : _term != group.Raft.CurrentTerm
            ? Agrees(turn) || IsRecovered(group.Raft.CurrentTerm)
            : _proposer.IsInFlight || IsNewGroupWaiting(group, turn);

    /// <summary>Reads of a new group wait for its format, so that no backup or link sees an older one.</summary>
    public bool HoldsReads(ReplicaGroup group, TurnContext turn) => AwaitsLevel(group, turn);

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        int current = Format;
        if (current >= GroupFormat.Upgraded && !Level.IsPastRevisions)
        {
            Level.GroupUpgraded();
        }

        _firstWaitEndsAt = group.Raft.Leader.IsNone ? null : _firstWaitEndsAt ?? turn.Now + MaxFirstWait;
        if (_listedIn != (group.Raft.CurrentTerm, current))
        {
            // The leader may no longer poll, and the last list would then stay for ever.
            (_listedIn, _waitingFor) = ((group.Raft.CurrentTerm, current), []);
        }

        if (leads && _term != group.Raft.CurrentTerm)
        {
            (_term, _leadsSince, _pollAt) = (group.Raft.CurrentTerm, turn.Now, turn.Now);
        }

        int target = current < GroupFormat.Upgraded ? Negotiate(group, turn, leads) ?? current : current;
        if (target == GroupFormat.Upgraded && leads)
        {
            target = Math.Max(target, LevelFormat);
        }

        Instant deadline = Instant.Never;
        if (leads && (target > current || (current > GroupFormat.First && IsRecovered(group.Raft.CurrentTerm))))
        {
            Propose(group, turn, target);
            deadline = _proposer.ReadyAt;
        }
        else if (leads && IsNewGroupWaiting(group, turn))
        {
            // Later polls use the turns that heartbeats cause anyway.
            deadline = _pollAt;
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

        Instant askedAt = new(report.AskedAt);
        if (report.Format == 0)
        {
            // A deposed leader's list would stay for ever under a successor that does not poll.
            _waitingFor = from == group.Raft.Leader ? report.WaitingFor : _waitingFor;
            turn.Messages.Send(from, new FormatReport(group.Id, report.AskedAt, OwnFormat(turn), []));
        }
        else if (askedAt >= _leadsSince && askedAt <= turn.Now
            && (!_agreements.TryGetValue(from, out var last) || askedAt >= last.AskedAt))
        {
            _agreements[from] = (report.Format, askedAt);
        }

        return true;
    }

    /// <summary>Encodes the entry that moves the group to a format, and starts an epoch if one is due.</summary>
    protected abstract byte[] EntryFor(ReplicaGroup group, TurnContext turn, int format);

    private static bool Speaks(TurnContext turn, NodeId node, int format) =>
        turn.Transport.ProtocolVersionOf(node) >= GroupFormat.ProtocolOf(format);

    // A transport that reports no versions could not tell old members from new ones.
    private static int Supported(TurnContext turn, NodeId node, int allowed) =>
        allowed >= GroupFormat.Upgraded && Speaks(turn, node, GroupFormat.Upgraded) ? GroupFormat.Upgraded
        : allowed >= GroupFormat.Revisions && Speaks(turn, node, GroupFormat.Revisions) ? GroupFormat.Revisions
        : GroupFormat.First;

    private int OwnFormat(TurnContext turn) => Supported(turn, self, AllowedFormat);

    private bool Agrees(TurnContext turn) => OwnFormat(turn) >= NextFormat;

    private bool AwaitsLevel(ReplicaGroup group, TurnContext turn) =>
        Format == GroupFormat.First && IsNew && (Level.IsFounding || Level.Promised != ClusterLevel.None)
        && !group.Raft.Leader.IsNone && turn.Now < (_firstWaitEndsAt ?? Instant.Never) && Agrees(turn);

    private bool IsNewGroupWaiting(ReplicaGroup group, TurnContext turn) => AwaitsLevel(group, turn)
        || (IsNew && turn.Now < _leadsSince + group.Config.ElectionTimeoutMax && Agrees(turn));

    // A leader ignores a learner of an older release, which therefore never becomes a voter.
    private bool Refuses(ReplicaGroup group, TurnContext turn, NodeId peer)
    {
        if (group.Raft.Role != RaftRole.Leader || group.Raft.Membership.IsVoter(peer) || Speaks(turn, peer, Format)
            || !Speaks(turn, self, Format) || group.Raft.Membership.Find(peer) is null)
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
            _waitingFor = _waitingFor.Length > 0 ? _waitingFor : [self.Value];
            return null;
        }

        if (!leads)
        {
            return null;
        }

        // The catalog places groups only after every node has agreed.
        int decided = group.Presence is not null ? GroupFormat.Upgraded : Math.Min(LevelFormat, GroupFormat.Upgraded);
        if (decided >= NextFormat && OwnFormat(turn) >= decided)
        {
            return decided;
        }

        if (turn.Now >= _pollAt)
        {
            Poll(group, turn);
        }

        if (Level.IsFounding && AwaitsLevel(group, turn))
        {
            // The founders are about to allow a newer format than the members can agree to.
            return null;
        }

        int agreed = GroupFormat.Upgraded;
        foreach (RaftMember member in group.Raft.Membership.Members)
        {
            agreed = Math.Min(agreed, AgreedBy(turn, member.Id));
        }

        return agreed >= NextFormat && !group.Raft.Membership.IsJoint ? agreed : null;
    }

    private void Poll(ReplicaGroup group, TurnContext turn)
    {
        NodeId[] members = [.. group.Raft.Membership.Members.Select(member => member.Id)];
        _pollAt = turn.Now + (IsNewGroupWaiting(group, turn) ? FirstPollInterval : PollInterval);
        _waitingFor = [.. members.Where(node => AgreedBy(turn, node) < NextFormat).Select(node => (long)node.Value)];
        foreach (NodeId node in members.Where(node => node != self && Speaks(turn, node, NextFormat)))
        {
            turn.Messages.Send(node, new FormatReport(group.Id, turn.Now.Nanoseconds, 0, _waitingFor));
        }
    }

    private int AgreedBy(TurnContext turn, NodeId node) => node == self ? OwnFormat(turn)
        : _agreements.TryGetValue(node, out var last) && turn.Now < last.AskedAt + AgreementLifetime
            ? Supported(turn, node, last.Format)
            : GroupFormat.First;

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

        _waitingFor = [];
        _proposer.Propose(group, EntryFor(group, turn, format));
    }
}
