using Replication.Raft.Inputs;
using Replication.Raft.Invariants;
using Replication.Raft.Primitives;
using Replication.Raft.Progress;
using Replication.Raft.Roles;

namespace Replication.Raft;

/// <summary>The Raft algorithm for one group on one node. It is deterministic, and never sees the payloads of
/// entries.</summary>
/// <remarks>Not thread-safe.</remarks>
public sealed class RaftCore
{
    private readonly RaftState _state;
    private readonly VoterRules _voter;
    private readonly FollowerRules _follower;
    private readonly CandidateRules _candidate;
    private readonly LeaderRules _leader;
    private readonly StepInvariants _invariants;
    private bool _isBroken;

    /// <summary>Creates a core from what its node found on disk.</summary>
    /// <param name="config">The settings; checked.</param>
    /// <param name="recovery">The persisted state.</param>
    /// <param name="now">The current moment.</param>
    /// <exception cref="ArgumentException">A setting is out of bounds, or the persisted state contradicts
    /// itself.</exception>
    public RaftCore(RaftConfig config, RaftRecovery recovery, Instant now)
    {
        ArgumentNullException.ThrowIfNull(config);
        ArgumentNullException.ThrowIfNull(recovery);
        ConfigRules.Check(config);
        Config = config;
        _state = new RaftState(config, recovery, now);
        ConfigRules.Check(recovery, _state.Log.LastIndex);
        ConfigRules.Check(config, _state.Membership);
        _voter = new VoterRules(_state);
        _leader = new LeaderRules(_state);
        _candidate = new CandidateRules(_state, _leader);
        _follower = new FollowerRules(_state, _candidate);
        _invariants = new StepInvariants(_state);
        Peers = new PeerStatusList(_state);
    }

    /// <summary>Gets the settings.</summary>
    public RaftConfig Config { get; }

    /// <summary>Gets the current role, term, indexes and members.</summary>
    public RaftStatus Status => new()
    {
        Role = _state.Role,
        CurrentTerm = _state.CurrentTerm,
        VotedFor = _state.VotedFor,
        Leader = _state.Leader,
        CommitIndex = _state.CommitIndex,
        LastLogId = _state.Log.Last,
        DurableIndex = _state.Ledger.DurableIndex,
        CompactedIndex = _state.Log.Base.Index,
        CompactionFloor = _state.CompactionFloor,
        TransferTarget = _state.Transfer.Target,
        Membership = _state.Membership,
        MembershipIndex = _state.Log.Memberships.LatestIndex,
        LeaseUntil = _state.Role == RaftRole.Leader ? _leader.LeaseUntil : default,
    };

    /// <summary>
    /// Gets what the leader knows of its peers, in order of node id; empty on a node that doesn't lead.
    /// </summary>
    public IReadOnlyList<PeerStatus> Peers { get; }

    /// <inheritdoc cref="CandidateRules.IsEligible"/>
    internal bool IsEligible => _candidate.IsEligible;

    /// <summary>Gets whether all output so far is persisted.</summary>
    internal bool IsDurable => _state.Ledger.DurableSequence == _state.Ledger.Sequence;

    /// <summary>Gets the least time between overlapping read rounds.</summary>
    internal TimeSpan RoundSpacing => _state.RoundPace.Spacing;

    private Instant Deadline => _state.Role == RaftRole.Leader
        ? _leader.Deadline
        : Instant.Min(_state.Clock.Deadline, _state.Forwarded.Deadline);

    /// <summary>Applies the rules of <see cref="RaftPlacement"/> from now on, on a node that has never discarded this
    /// group's log. Does nothing if they already apply.</summary>
    internal void EnablePlacement() => _state.Placement ??= new RaftPlacement();

    /// <summary>Gets the members at an index, to store them in a snapshot.</summary>
    /// <param name="index">The last compacted index, or a later one.</param>
    public Membership MembershipAt(LogIndex index)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(index, _state.Log.Base.Index);
        return _state.Log.Memberships.At(index);
    }

    /// <summary>Gets the term of an entry.</summary>
    /// <param name="index">From the last compacted one to the last.</param>
    public Term TermAt(LogIndex index)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(index, _state.Log.Base.Index);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(index, _state.Log.LastIndex);
        return _state.Log.TermAt(index);
    }

    /// <summary>Gets the last index whose copies satisfy a rule, as far as the leader knows.</summary>
    /// <param name="rule">The rule. During a change, it applies to the new members.</param>
    /// <returns>Zero if this node is not the leader, or the members cannot satisfy the rule.</returns>
    public LogIndex CopiedTo(CopyRule rule) =>
        _state.Role == RaftRole.Leader ? _state.Peers.CopiedTo(rule, _state.Ledger.DurableIndex) : LogIndex.Zero;

    /// <summary>Gets how many voters with data have durably stored an entry; 0 if this node is not the
    /// leader.</summary>
    public int DataCopies(LogIndex index) =>
        _state.Role == RaftRole.Leader ? _state.Peers.DataCopies(index, _state.Ledger.DurableIndex) : 0;

    /// <summary>Processes an input.</summary>
    /// <param name="input">The event.</param>
    /// <param name="now">The current time. It must not decrease.</param>
    /// <returns>What the driver must do. The next step reuses the object.</returns>
    /// <exception cref="ArgumentException">The input is invalid. Nothing changed.</exception>
    /// <exception cref="Exception">A safety rule of the protocol is broken. The core refuses further steps.</exception>
    public RaftOutput Step(RaftInput input, Instant now)
    {
        ArgumentNullException.ThrowIfNull(input);
        ArgumentOutOfRangeException.ThrowIfLessThan(now, _state.Now);
        Invariant.Check(!_isBroken, "a core that broke a rule is never stepped again");
        InputRules.Check(input, _state);
        _state.Now = now;
        _state.Outbox.Begin();
        _isBroken = true;
        Dispatch(input);
        _state.Outbox.End(Deadline);
        _invariants.CheckStep();
        _isBroken = false;
        return _state.Outbox.Output;
    }

    internal void LimitSending(ISendLimit? limit) => _state.SendLimit = limit;

    /// <summary>Gets the payload bytes that a peer has not acknowledged; 0 if it is silent, because its node may no
    /// longer have this group.</summary>
    internal long InflightBytesTo(NodeId node) =>
        _state.Role == RaftRole.Leader && _state.Peers.Find(node) is { } peer && peer.IsActive(_state.Now)
            ? peer.Inflight.Bytes
            : 0;

    /// <summary>Lists the last entry of each term after the commit index, in order.</summary>
    internal List<LogId> ListTail()
    {
        List<LogId> ends = [];
        for (LogId end = _state.Log.Last; end.Index > _state.CommitIndex;)
        {
            ends.Insert(0, end);
            end = _state.Log.LastAtMost(end.Index, new Term(end.Term.Value - 1));
        }

        return ends;
    }

    private void Dispatch(RaftInput input)
    {
        switch (input)
        {
            case MessageReceived received:
                OnMessage(received.Message);
                break;
            case Propose proposal:
                OnPropose(proposal);
                break;
            case Persisted persisted:
                OnPersisted(persisted.Sequence);
                break;
            case TimePassed:
                OnTimePassed();
                break;
            case ReadRequested read:
                OnReadRequested(read.ReadId);
                break;
            case CommitsAwaited when _state.Role == RaftRole.Follower && !_state.Leader.IsNone:
                _follower.OnCommitsAwaited();
                break;
            case EntriesSent sent when _state.Role == RaftRole.Leader:
                _leader.OnEntriesSent(sent);
                break;
            case SendingResumed resumed when _state.Role == RaftRole.Leader:
                _leader.OnSendingResumed(resumed.Peer);
                break;
            case PeerDisconnected lost:
                OnPeerDisconnected(lost);
                break;
            case TransferLeadership transfer when _state.Role == RaftRole.Leader:
                _leader.OnTransferLeadership(transfer.Target);
                break;
            case DiskHung when _state.Role == RaftRole.Leader:
                _leader.OnDiskHung();
                break;
            case Stalled stalled:
                _state.Health.Stalled(_state.Now, stalled.Duration);
                break;
            case ChangeMembership change:
                OnChangeMembership(change.Members);
                break;
            case SnapshotInstalled installed:
                _follower.OnSnapshotInstalled(installed);
                break;
            case SnapshotEnded failed when _state.Role == RaftRole.Leader:
                _leader.OnSnapshotEnded(failed.Peer);
                break;
            case LeadershipSuspended suspended:
                OnLeadershipSuspended(suspended);
                break;
            case CommittedEntriesReceived committed when _state.Leader.IsNone:
                _follower.OnCommittedEntries(committed.Message);
                break;
            case FoundersKnown known when _state.Log.Last == LogId.Zero && _state.Membership.Members.Count == 0:
                _state.Log.Reset(LogId.Zero, known.Founders);
                _state.FollowMembership();
                break;
            case RecoveryWritten written:
                _follower.OnRecoveryWritten(written.Message);
                break;
            case WitnessRestarted restarted:
                _state.RestartBehind(restarted.Start, restarted.Members);
                _invariants.WitnessRestarted();
                break;
            case Compacted compacted:
                _state.Log.CompactTo(compacted.UpTo);
                break;
            default:
                break;
        }
    }

    private void OnMessage(RaftMessage message)
    {
        // A node that is behind may not know yet who belongs to the group: it votes for a candidate and follows a
        // leader that it doesn't know (thesis §4.1). What answers this node counts from its members only: who was
        // removed deposes nobody by a later term.
        if (message is RequestVote request)
        {
            _voter.OnRequestVote(request);
            WakeLeader();
            return;
        }

        PeerProgress? peer = _state.Peers.Find(message.From);
        bool isStranger = peer is null || (peer.IsLeaving && message.Term > _state.CurrentTerm);
        if (isStranger && message.From != _state.Leader && message is not (AppendEntries or Heartbeat or TimeoutNow))
        {
            return;
        }

        if (message.Term > _state.CurrentTerm && message is not RequestVoteReply { IsPreVote: true, Granted: true })
        {
            _state.EnterTerm(message.Term, NodeId.None);
        }

        if (message.Term < _state.CurrentTerm)
        {
            AnswerOldTerm(message);
            return;
        }

        OnMessageOfTerm(message, peer);
    }

    private void OnMessageOfTerm(RaftMessage message, PeerProgress? peer)
    {
        bool isLeader = _state.Role == RaftRole.Leader;
        switch (message)
        {
            case AppendEntries append:
                _follower.OnAppendEntries(append);
                break;
            case Heartbeat heartbeat:
                _follower.OnHeartbeat(heartbeat);
                break;
            case AppendEntriesReply reply when isLeader:
                _leader.OnAppendEntriesReply(reply, peer!);
                break;
            case HeartbeatReply reply when isLeader:
                _leader.OnHeartbeatReply(reply, peer!);
                break;
            case RequestVoteReply reply:
                _candidate.OnVoteReply(reply);
                break;
            case ReadIndexRequest { ReadId: ReadIndexRequest.NoRead } when isLeader:
                _leader.OnNoticesRequested(peer!);
                break;
            case ReadIndexRequest read when isLeader:
                _leader.OnReadRequested(read.ReadId, read.From);
                break;
            case ReadIndexRequest read:
                RefuseRead(read);
                break;
            case ReadIndexReply reply:
                _follower.OnReadIndexReply(reply);
                break;
            case TimeoutNow timeout:
                _follower.OnTimeoutNow(timeout);
                break;
            default:
                break;
        }
    }

    // Paper §5.1: a request with a stale term is refused; the answer's term tells a deposed leader that it is one.
    private void AnswerOldTerm(RaftMessage message)
    {
        switch (message)
        {
            case AppendEntries append:
                _state.Outbox.Send(new AppendEntriesReply
                {
                    From = _state.Self,
                    To = append.From,
                    Term = _state.CurrentTerm,
                    Success = false,
                    RejectedIndex = append.PrevLogId.Index,
                });
                break;
            case Heartbeat heartbeat:
                // Its round was one of the old term. If its sender leads again by now, it must not take it for one of
                // its rounds of this term: reads are confirmed by them.
                _state.Outbox.Send(new HeartbeatReply
                {
                    From = _state.Self,
                    To = heartbeat.From,
                    Term = _state.CurrentTerm,
                    Round = Heartbeat.NoRound,
                });
                break;
            case ReadIndexRequest read:
                RefuseRead(read);
                break;
            default:
                break;
        }
    }

    private void RefuseRead(ReadIndexRequest read) => _state.Outbox.Send(new ReadIndexReply
    {
        From = _state.Self,
        To = read.From,
        Term = _state.CurrentTerm,
        ReadId = read.ReadId,
        Confirmed = false,
    });

    private void OnPropose(Propose proposal)
    {
        if (_state.Role == RaftRole.Leader)
        {
            _leader.OnPropose(proposal);
        }
        else
        {
            _state.Outbox.Output.Proposal = ProposalResult.NotLeader;
        }
    }

    private void OnChangeMembership(Membership members)
    {
        if (_state.Role == RaftRole.Leader)
        {
            _leader.OnChangeMembership(members);
        }
        else
        {
            _state.Outbox.Output.Proposal = ProposalResult.NotLeader;
        }
    }

    private void OnLeadershipSuspended(LeadershipSuspended suspended)
    {
        if (suspended.Member != _state.Self)
        {
            _state.Peers.Find(suspended.Member)?.SuspendedUntil = suspended.Until;
            return;
        }

        _candidate.SuspendedUntil = suspended.Until;
        if (_state.Now < suspended.Until && _state.Role == RaftRole.Leader)
        {
            _leader.Resign();
        }
        else if (_state.Now < suspended.Until && _state.Role != RaftRole.Follower)
        {
            _state.BecomeFollower(NodeId.None);
        }
    }

    private void OnPersisted(long sequence)
    {
        _state.Ledger.Complete(sequence);
        _candidate.OnPersisted();
        if (_state.Role == RaftRole.Leader)
        {
            _leader.OnPersisted();
        }
    }

    private void OnTimePassed()
    {
        if (_state.Forwarded.FailExpired(_state))
        {
            _state.Clock.EndPause(_state.Now);
        }

        if (_state.Role == RaftRole.Leader)
        {
            _leader.OnTimePassed();
            return;
        }

        _state.Clock.RestartIfOverslept(_state.Now);
        if (_state.Clock.Deadline <= _state.Now && _candidate.MayStand)
        {
            _candidate.StartPreVote();
        }
        else if (_state.Clock.Deadline <= _state.Now)
        {
            // Who may not stand waits for another leader, and no longer counts on the one that fell silent.
            _state.BecomeFollower(NodeId.None);
            _state.Clock.Restart(_state.Now);
        }
    }

    private void OnReadRequested(long readId)
    {
        if (_state.Role == RaftRole.Leader)
        {
            _leader.OnReadRequested(readId, _state.Self);
        }
        else
        {
            _follower.OnReadRequested(readId);
        }
    }

    // Who asks for votes misses its leader.
    private void WakeLeader()
    {
        if (_state.Role == RaftRole.Leader)
        {
            _leader.Wake();
        }
    }

    private void OnPeerDisconnected(PeerDisconnected lost)
    {
        NodeId peer = lost.Peer;
        if (_state.Role == RaftRole.Leader)
        {
            _state.Peers.Find(peer)?.Disconnected();
            _leader.Wake();
        }
        else if (peer == _state.Leader)
        {
            if (!_state.Clock.EndPause(_state.Now) && lost.HasClosed)
            {
                _state.Clock.LeaderClosed(_state.Now);
            }

            _state.Clock.EndGrace(_state.Now);
            _state.Forwarded.FailAll(_state);
        }
    }
}
