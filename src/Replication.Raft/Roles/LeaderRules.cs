using Replication.Raft.Invariants;
using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Roles;

/// <summary>How a leader replicates and commits (paper §5.3, §5.4).</summary>
internal sealed class LeaderRules(RaftState state)
{
    private readonly Replicator _replicator = new(state);
    private readonly LeaderReads _reads = new(state);
    private readonly CommitNotices _notices = new(state);
    private readonly HandOver _handOver = new(state);
    private readonly DiskTrial _diskTrial = new(state);
    private readonly QuorumCheck _quorumCheck = new(state);
    private readonly MembershipRules _membership = new(state);
    private readonly Quiescence _quiescence = new(state);
    private Instant _heartbeatAt;
    private Instant _tellCommitAt = Instant.Never;
    private Instant _resignAt = Instant.Never;
    private LogIndex _noOp;

    /// <summary>Gets when the leader has something to do by the clock.</summary>
    public Instant Deadline => Instant.Min(
        Instant.Min(Instant.Min(_heartbeatAt, _quorumCheck.Deadline), Instant.Min(_tellCommitAt, _resignAt)),
        Instant.Min(
            Instant.Min(state.Transfer.Deadline, _diskTrial.Deadline),
            Instant.Min(state.Reads.Deadline, _reads.NextRoundAt)));

    /// <summary>Gets until when this leader may serve reads without asking; zero without a lease.</summary>
    public Instant LeaseUntil => _reads.LeaseUntil;

    /// <summary>Takes the lead of the current term with a no-op, by which everything before it is committed.</summary>
    /// <remarks>Paper §8; thesis §6.4.</remarks>
    public void Lead()
    {
        state.BecomeLeader();
        Instant now = state.Now;
        _heartbeatAt = now + state.Config.HeartbeatInterval;
        _quorumCheck.Begin();
        _diskTrial.End();
        _tellCommitAt = Instant.Never;
        _resignAt = Instant.Never;
        foreach (PeerProgress peer in state.Peers.All)
        {
            peer.Reset(state.Log.LastIndex.Next(), now);
        }

        state.Log.Append(new EntryHeader(state.CurrentTerm, EntryKind.NoOp, 0));
        _noOp = state.Log.LastIndex;
        _reads.Begin(_noOp);
        _membership.Begin(_noOp);
        _handOver.Begin();
        _quiescence.Begin();
        state.Outbox.PersistEntries(_noOp, _noOp);
        _replicator.SendToAll();
    }

    /// <summary>
    /// Appends proposed entries and sends them at once: the leader's own disk works beside the network.
    /// </summary>
    /// <param name="proposal">The proposal.</param>
    /// <remarks>Thesis §10.2.1.</remarks>
    public void OnPropose(Propose proposal)
    {
        Wake();
        if (!state.Transfer.Target.IsNone)
        {
            state.Outbox.Output.Proposal = ProposalResult.TransferInProgress;
            return;
        }

        state.Peers.EntriesFollow(state.Log.LastIndex, state.Now);
        LogIndex first = state.Log.LastIndex.Next();
        foreach (EntryHeader entry in proposal.Entries.Span)
        {
            state.Log.Append(entry with { Term = state.CurrentTerm });
        }

        state.Outbox.PersistEntries(first, state.Log.LastIndex);
        state.Outbox.Output.Proposal = ProposalResult.Accepted;
        _replicator.SendToAll();
    }

    /// <summary>Changes who belongs to the group.</summary>
    /// <param name="members">The members that the change leads to.</param>
    public void OnChangeMembership(Membership members)
    {
        Wake();
        state.Outbox.Output.Proposal = _membership.TryChange(members);
        _replicator.SendToAll();
    }

    /// <summary>Goes on after the transfer of a snapshot.</summary>
    /// <param name="follower">The follower.</param>
    public void OnSnapshotEnded(NodeId follower) => state.Peers.Find(follower)?.SnapshotEnded();

    /// <summary>Counts the leader's own disk.</summary>
    public void OnPersisted() => Commit();

    /// <summary>Takes a follower's answer to entries.</summary>
    /// <param name="reply">The answer, of the current term.</param>
    /// <param name="peer">The follower.</param>
    public void OnAppendEntriesReply(AppendEntriesReply reply, PeerProgress peer)
    {
        peer.HeardAt = state.Now;
        if (reply.Success)
        {
            Invariant.Check(reply.MatchIndex <= state.Log.LastIndex, "a follower matches no more than was sent");
            if (peer.Matched(reply.MatchIndex, state.Now))
            {
                Commit();
                if (peer.CommitTold < LogIndex.Min(state.CommitIndex, peer.MatchIndex))
                {
                    // It was slower than the majority: what it has by now is committed, and its readers wait to know.
                    TellCommitSoon();
                }
            }
        }
        else
        {
            _replicator.BackOff(reply, peer);
        }

        _replicator.Send(peer);
        _handOver.AskIfCaughtUp();
    }

    /// <summary>Takes a follower's answer to a heartbeat.</summary>
    /// <param name="reply">The answer, of the current term.</param>
    /// <param name="peer">The follower.</param>
    public void OnHeartbeatReply(HeartbeatReply reply, PeerProgress peer)
    {
        peer.HeardAt = state.Now;
        peer.Pause = _quiescence.Pause;
        peer.RoundAnswered = Math.Max(peer.RoundAnswered, reply.Round);
        if (_quiescence.Pause > TimeSpan.Zero)
        {
            // An idle group is not woken for it in between.
            _quorumCheck.Renew(_quiescence.Pause);
        }

        _reads.RoundAnswered();
        _replicator.Retry(peer);
        ServeReads();
    }

    /// <summary>Takes a read.</summary>
    /// <param name="readId">Its number, given by <paramref name="from"/>.</param>
    /// <param name="from">The node that reads.</param>
    public void OnReadRequested(long readId, NodeId from)
    {
        Wake();
        _reads.Add(readId, from);
        ServeReads();
    }

    public void OnNoticesRequested(PeerProgress peer) => _notices.OnRequested(peer);

    /// <summary>Begins to hand leadership over.</summary>
    /// <param name="target">The node; none picks the most up-to-date voter.</param>
    public void OnTransferLeadership(NodeId target)
    {
        Wake();
        _handOver.Begin(target);
        if (state.Peers.Find(state.Transfer.Target) is { } peer)
        {
            _replicator.Send(peer);
        }
    }

    /// <summary>Steps down at once, and asks the best voter to take over.</summary>
    public void Resign()
    {
        // The followers of an idle group would otherwise wait long for the next heartbeat.
        Wake();
        SendHeartbeats();
        _handOver.Resign();
    }

    /// <summary>Begins to find out whether the disk of another voter does better.</summary>
    public void OnDiskHung()
    {
        if (_diskTrial.TryBegin())
        {
            Wake();
            _replicator.SendToAll();
        }
    }

    /// <summary>Ends the slow heartbeats of an idle group: something happens, or may have happened to a
    /// follower.</summary>
    public void Wake()
    {
        if (_quiescence.Wake())
        {
            _heartbeatAt = Instant.Min(_heartbeatAt, state.Now + state.Config.HeartbeatInterval);
            _quorumCheck.Begin();
        }
    }

    /// <summary>Corrects what is in flight.</summary>
    /// <param name="sent">What the driver really sent.</param>
    public void OnEntriesSent(EntriesSent sent)
    {
        if (state.Peers.Find(sent.To) is { } peer)
        {
            peer.EntriesShortened(sent.LastIndex);
            _replicator.Send(peer);
        }
    }

    public void OnSendingResumed(NodeId node)
    {
        if (state.Peers.Find(node) is { } peer)
        {
            _replicator.Send(peer);
        }
    }

    /// <summary>Does what is due.</summary>
    public void OnTimePassed()
    {
        if (state.Now - _heartbeatAt > state.Config.HeartbeatInterval)
        {
            _quorumCheck.Overslept();
        }

        if (_quorumCheck.Fails(_quiescence.Pause))
        {
            // Nobody may be left to hear this leader; its clients should look for another (thesis §6.2).
            state.BecomeFollower(NodeId.None);
            return;
        }

        if (_resignAt <= state.Now)
        {
            TellCommit();
            _handOver.Resign();
            return;
        }

        _handOver.GiveUpIfDue();
        if (_diskTrial.Fails())
        {
            OnTransferLeadership(NodeId.None);
        }

        _reads.FailExpired();
        if (_tellCommitAt <= state.Now)
        {
            _tellCommitAt = Instant.Never;
            TellCommit();
        }

        if (_heartbeatAt <= state.Now)
        {
            SendHeartbeats();
            state.Peers.ForgetRemoved(state.Now);
            _handOver.PreferHigherPriority(_noOp);
        }

        ServeReads();
    }

    private void SendHeartbeats()
    {
        _quiescence.Decide();
        _reads.SendRound(_quiescence.Pause);
        _heartbeatAt = HeartbeatTimes.Next(state.Now, state.Config.HeartbeatInterval, _quiescence.Pause);
    }

    private void ServeReads()
    {
        if (_reads.NextRoundAt <= state.Now)
        {
            // It puts no heartbeat off: more is done when one is due.
            _reads.SendRound(_quiescence.Pause);
        }

        _reads.Serve();
    }

    // Paper §5.4.2: only entries of the leader's own term are committed by counting; those before them follow.
    private void Commit()
    {
        _diskTrial.Compare();
        LogIndex own = state.Ledger.DurableIndex;
        LogIndex reached = state.Peers.MatchedByQuorum(own);
        bool rose = reached > state.CommitIndex
            && state.Log.TermAt(reached) == state.CurrentTerm
            && state.CommitTo(reached);

        _replicator.SendToWitnesses();
        LogIndex everywhere = state.Peers.MatchedByAll(own);
        state.RaiseFloor(LogIndex.Min(everywhere, state.CommitIndex));
        state.Log.ForgetSizesTo(everywhere);
        if (rose)
        {
            _notices.OnCommitted();
            TellCommitSoon();
            ServeReads();
            FollowChange();
        }
    }

    private void FollowChange()
    {
        if (_membership.TryLeave() || _membership.TrySetLease())
        {
            _replicator.SendToAll();
        }
        else if (_membership.IsRemoved)
        {
            _resignAt = Instant.Min(_resignAt, state.Now);
        }
    }

    // Entries that follow soon tell the commit index by the way; only if none do, a message of its own goes.
    private void TellCommitSoon() =>
        _tellCommitAt = Instant.Min(_tellCommitAt, state.Now + (state.Config.HeartbeatInterval / 10));

    private void TellCommit()
    {
        foreach (PeerProgress peer in state.Peers.All)
        {
            if (peer.CommitTold < LogIndex.Min(state.CommitIndex, peer.MatchIndex))
            {
                _reads.TellCommit(peer);
            }
        }
    }
}
