using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Scheduling;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Kv.Duties;

/// <summary>Turns revisions on once every member has agreed, and starts a new epoch after a quorum recovery.</summary>
internal sealed class RevisionGate(
    KvStateMachine machine, KeyValueStoreOptions options, StoreEnvironment environment, HistoryRetention retention)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan FirstPollInterval = TimeSpan.FromMilliseconds(20);

    // An agreement expires, because the member may have been rolled back since.
    private static readonly TimeSpan AgreementLifetime = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly LeaderProposer _proposer = new() { GoesFirst = true };
    private readonly Dictionary<NodeId, Instant> _agreedAt = [];
    private volatile long[] _waitingFor = [];
    private Term _term;
    private Term _listTerm;
    private Instant _leadsSince;
    private Instant _pollAt;
    private Instant _warnAt;
    private bool _isHolding;

    /// <summary>Gets the nodes that have not agreed, as far as this node knows. Thread-safe.</summary>
    public IReadOnlyList<long> WaitingFor => IsWilling ? _waitingFor : [environment.Node.Value];

    /// <summary>Gets whether this node's settings and engine allow revisions.</summary>
    public bool IsWilling =>
        options.EnableRevisions && environment.AllowsRevisions && machine.RevisionEngine is not null;

    /// <summary>Writes wait for a new epoch, for the entry that turns revisions on, and, so that the first write to a
    /// new store already has a revision, briefly for the members' replies.</summary>
    public bool HoldsWrites(ReplicaGroup group, TurnContext turn) => _isHolding = machine.PublishedHead is { } head
        ? head.Incarnation < environment.Incarnation()
        : _term != group.Raft.CurrentTerm
            ? Agrees(turn) || environment.Incarnation() > 1
            : _proposer.IsInFlight || IsNewStoreWaiting(group, turn);

    public Instant Run(ReplicaGroup group, TurnContext turn, bool leads)
    {
        StoreHead? head = machine.PublishedHead;
        if (_listTerm != group.Raft.CurrentTerm)
        {
            // The new leader may not poll, and the last one's list would then stay for ever.
            (_listTerm, _waitingFor) = (group.Raft.CurrentTerm, []);
        }

        if (leads && _term != group.Raft.CurrentTerm)
        {
            (_term, _leadsSince, _pollAt) = (group.Raft.CurrentTerm, turn.Now, turn.Now);
        }

        Instant deadline = Instant.Never;
        if (head is null && !Agrees(turn))
        {
            _waitingFor = _waitingFor.Length > 0 ? _waitingFor : [environment.Node.Value];
        }
        else if (leads && (head is null ? Poll(group, turn) : head.Incarnation < environment.Incarnation()))
        {
            Propose(group, turn, head);
            deadline = _proposer.ReadyAt;
        }
        else if (leads && IsNewStoreWaiting(group, turn))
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

    public void Received(ReplicaGroup group, TurnContext turn, NodeId from, FormatReport report)
    {
        Instant askedAt = new(report.AskedAt);
        if (report.Format == 0)
        {
            _waitingFor = report.WaitingFor;
            byte format = Agrees(turn) ? StoreCommand.Format : KeyValueFormat.Version;
            turn.Messages.Send(from, new FormatReport(group.Id, report.AskedAt, format, []));
        }
        else if (report.Format < StoreCommand.Format)
        {
            _agreedAt.Remove(from);
        }
        else if (askedAt >= _leadsSince && askedAt <= turn.Now)
        {
            _agreedAt[from] = askedAt;
        }
    }

    /// <summary>A leader ignores a learner of an older release, which therefore never becomes a voter.</summary>
    public bool Refuses(ReplicaGroup group, TurnContext turn, NodeId peer)
    {
        if (group.Raft.Role != RaftRole.Leader || group.Raft.Membership.IsVoter(peer) || Speaks(turn, peer)
            || machine.PublishedHead is null || !Speaks(turn, environment.Node)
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

    private static bool Speaks(TurnContext turn, NodeId node) =>
        turn.Transport.ProtocolVersionOf(node) >= FormatReport.ProtocolVersion;

    // A transport that reports no versions could not tell old members from new ones.
    private bool Agrees(TurnContext turn) => IsWilling && Speaks(turn, environment.Node);

    private bool IsNewStoreWaiting(ReplicaGroup group, TurnContext turn) =>
        machine.LogTime == default && turn.Now < _leadsSince + group.Config.ElectionTimeoutMax && Agrees(turn);

    // Returns whether every member has agreed.
    private bool Poll(ReplicaGroup group, TurnContext turn)
    {
        Membership membership = group.Raft.Membership;
        if (turn.Now >= _pollAt)
        {
            _pollAt = turn.Now + (IsNewStoreWaiting(group, turn) ? FirstPollInterval : PollInterval);
            _waitingFor = [.. membership.Members.Where(IsMissing).Select(member => (long)member.Id.Value)];
            foreach (RaftMember member in membership.Members)
            {
                if (member.Id != environment.Node && Speaks(turn, member.Id))
                {
                    turn.Messages.Send(member.Id, new FormatReport(group.Id, turn.Now.Nanoseconds, 0, _waitingFor));
                }
            }
        }

        return !membership.IsJoint && !membership.Members.Any(IsMissing);

        bool IsMissing(RaftMember member) => member.Id != environment.Node && !(Speaks(turn, member.Id)
            && _agreedAt.TryGetValue(member.Id, out Instant at) && turn.Now < at + AgreementLifetime);
    }

    private void Propose(ReplicaGroup group, TurnContext turn, StoreHead? head)
    {
        if (turn.Now < _proposer.ReadyAt)
        {
            return;
        }

        if (head is null && machine.LogTime != default && turn.Now >= _warnAt)
        {
            _warnAt = turn.Now + WarningInterval;
            turn.Logger.EnablingRevisions(group.Name);
        }

        _waitingFor = [];
        long chunkBytes = Math.Min(options.ChunkBytes, machine.RevisionEngine!.MaxRecordBytes / 4);
        long[] limits = retention.LimitsFor(group, turn, historyBytes: 0).ToNumbers();
        _proposer.Propose(group, StoreCommand.Of(
            StoreCommandKind.Begin, [environment.Entropy, environment.Incarnation(), chunkBytes, .. limits])
            .ToPayload());
    }
}
