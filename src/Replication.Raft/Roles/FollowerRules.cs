using Replication.Raft.Invariants;
using Replication.Raft.Primitives;

namespace Replication.Raft.Roles;

/// <summary>How a node follows the leader of its term (paper fig. 2 AppendEntries; thesis §6.4 reads).</summary>
internal sealed class FollowerRules(RaftState state, CandidateRules candidate)
{
    // The commit index in the last ReadIndex reply, which may have overtaken its entries.
    private (Term Term, LogIndex Index) _announced;

    /// <summary>Takes entries over, or refuses them.</summary>
    /// <param name="message">A message of the current term.</param>
    public void OnAppendEntries(AppendEntries message)
    {
        Hear(message.From, TimeSpan.Zero);
        BeginAnewIfTold(message);
        if (!Matches(message.PrevLogId))
        {
            Refuse(message);
            return;
        }

        LogIndex match = message.PrevLogId.Index + message.Entries.Length;
        TakeOver(message);
        state.CommitTo(LogIndex.Min(message.CommitIndex, match));
        CommitAnnounced();
        state.RaiseFloor(message.CompactionFloor);

        // The leader counts this node's disk by this answer, so everything up to the match must be durable first.
        state.Outbox.SendAfterPersist(new OutgoingMessage(OutgoingKind.Acknowledgement)
        {
            From = state.Self,
            To = message.From,
            Term = state.CurrentTerm,
            MatchIndex = match,
        });
    }

    /// <summary>Takes committed entries from a member that does not lead.</summary>
    /// <param name="message">A message of any term.</param>
    /// <remarks>Every leader from the sender's term on has these entries, so once this node is in that term, no
    /// leader can contradict them or count on an entry that they replace.</remarks>
    public void OnCommittedEntries(AppendEntries message)
    {
        if (message.Term > state.CurrentTerm)
        {
            state.EnterTerm(message.Term, NodeId.None);
        }

        LogIndex last = message.PrevLogId.Index + message.Entries.Length;
        if (last > state.CommitIndex && Matches(message.PrevLogId))
        {
            state.BecomeFollower(NodeId.None);
            TakeOver(message);
            state.CommitTo(last);
        }
    }

    /// <summary>Takes the term and the entries of a recovery from lost nodes.</summary>
    public void OnRecoveryWritten(AppendEntries message)
    {
        Invariant.Check(state.Log.Holds(message.PrevLogId), "a held replica keeps the log that it has reported");
        if (message.Term > state.CurrentTerm)
        {
            state.EnterTerm(message.Term, NodeId.None);
        }

        TakeOver(message);
        state.Clock.Draw(state.Now);
    }

    /// <summary>Notes the leader's sign of life.</summary>
    /// <param name="message">A message of the current term.</param>
    public void OnHeartbeat(Heartbeat message)
    {
        Hear(message.From, message.Pause);

        // The leader cut its commit index to what this node acknowledged: it is within the log.
        state.CommitTo(message.CommitIndex);
        state.RaiseFloor(message.CompactionFloor);
        if (message.Round == Heartbeat.NoRound)
        {
            return;
        }

        state.Outbox.Send(new OutgoingMessage(OutgoingKind.HeartbeatReply)
        {
            From = state.Self,
            To = message.From,
            Term = state.CurrentTerm,
            Round = message.Round,
        });
    }

    /// <summary>
    /// Stands for election at the leader's request, without asking first: the leader itself gives way.
    /// </summary>
    /// <param name="message">A message of the current term.</param>
    public void OnTimeoutNow(TimeoutNow message)
    {
        if (state.Role == RaftRole.Follower && (state.Leader == message.From || state.Leader.IsNone)
            && candidate.MayStand)
        {
            candidate.StartElection(isLeadershipTransfer: true);
        }
    }

    /// <summary>Goes on behind a snapshot (thesis §5.1).</summary>
    /// <param name="snapshot">What the state machine was replaced by.</param>
    public void OnSnapshotInstalled(SnapshotInstalled snapshot)
    {
        BeginBehind(snapshot.Id, snapshot.Membership);
        state.CommitTo(snapshot.Id.Index);
        if (state.Leader.IsNone || state.Leader == state.Self)
        {
            return;
        }

        state.Outbox.SendAfterPersist(new OutgoingMessage(OutgoingKind.Acknowledgement)
        {
            From = state.Self,
            To = state.Leader,
            Term = state.CurrentTerm,
            MatchIndex = snapshot.Id.Index,
        });
    }

    /// <summary>Asks the leader for a read index, or fails the read if none is known.</summary>
    /// <param name="readId">The driver's number.</param>
    public void OnReadRequested(long readId)
    {
        Instant deadline = state.Now + state.Config.ElectionTimeoutMax;
        if (state.Leader.IsNone || state.Forwarded.TryAdd(readId, deadline) is not { } wireId)
        {
            state.AnswerOwnRead(readId, isConfirmed: false, LogIndex.Zero);
            return;
        }

        state.RoundPace.Sent(wireId, state.Now);
        AskLeader(wireId);
    }

    /// <summary>Asks the leader for <see cref="CommitNotices"/>.</summary>
    public void OnCommitsAwaited() => AskLeader(ReadIndexRequest.NoRead);

    /// <summary>Passes a leader's answer on to the reader that waits for it.</summary>
    /// <param name="message">A message of the current term.</param>
    public void OnReadIndexReply(ReadIndexReply message)
    {
        if (message.Confirmed)
        {
            _announced = (message.Term, message.Index);
            CommitAnnounced();
        }

        if (state.Forwarded.TryTake(message.ReadId) is { } readId)
        {
            state.RoundPace.Answered(message.ReadId, state.Now);
            state.AnswerOwnRead(readId, message.Confirmed, message.Confirmed ? message.Index : LogIndex.Zero);
        }
    }

    private void AskLeader(long wireId) => state.Outbox.Send(new OutgoingMessage(OutgoingKind.ReadIndexRequest)
    {
        From = state.Self,
        To = state.Leader,
        Term = state.CurrentTerm,
        ReadId = wireId,
    });

    // A log that ends in a leader's term is a prefix of that leader's log (Log Matching). Any other log may hold
    // different entries at the committed indexes.
    private void CommitAnnounced()
    {
        if (_announced.Index > state.CommitIndex && _announced.Term == state.Log.Last.Term)
        {
            state.CommitTo(LogIndex.Min(_announced.Index, state.Log.LastIndex));
        }
    }

    /// <summary>A witness that lacks what its leader has compacted gets no snapshot.</summary>
    private void BeginAnewIfTold(AppendEntries message)
    {
        if (message.Base is { } membership && message.PrevLogId.Index > state.CommitIndex)
        {
            BeginBehind(message.PrevLogId, membership);
            state.CommitTo(message.PrevLogId.Index);
        }
    }

    private void BeginBehind(LogId committed, Membership membership)
    {
        if (!state.Log.Holds(committed))
        {
            state.Log.Reset(committed, membership);
            state.Outbox.PersistSnapshot(committed);
            state.FollowMembership();
        }
    }

    private void Hear(NodeId from, TimeSpan pause)
    {
        Invariant.Check(state.Role != RaftRole.Leader, "Election Safety: at most one leader in a term (paper §5.2)");
        state.BecomeFollower(from);
        state.Clock.LeaderHeard(state.Now, pause);
    }

    private bool Matches(LogId previous)
    {
        if (previous.Index < state.Log.Base.Index)
        {
            // What was compacted is committed, and every later leader holds it (Leader Completeness).
            return true;
        }

        bool isEqual = previous.Index <= state.Log.LastIndex && state.Log.TermAt(previous.Index) == previous.Term;
        Invariant.Check(
            isEqual || previous.Index > state.CommitIndex,
            "Leader Completeness: a leader's log agrees with what is committed here (paper §5.4)");
        return isEqual;
    }

    private void Refuse(AppendEntries message) => state.Outbox.Send(new AppendEntriesReply
    {
        From = state.Self,
        To = message.From,
        Term = state.CurrentTerm,
        Success = false,
        RejectedIndex = message.PrevLogId.Index,
        Hint = state.Log.LastAtMost(message.PrevLogId.Index, message.PrevLogId.Term),
    });

    // Paper fig. 2, rules 3 and 4: entries that are already here stay; only a real conflict removes anything, since a
    // late message may hold less than what was acknowledged meanwhile.
    private void TakeOver(AppendEntries message)
    {
        ReadOnlySpan<EntryHeader> entries = message.Entries.Span;
        LogIndex index = message.FirstIndex;
        int at = 0;
        while (at < entries.Length && IsHere(index, entries[at].Term))
        {
            index = index.Next();
            at++;
        }

        if (at == entries.Length)
        {
            return;
        }

        if (index <= state.Log.LastIndex)
        {
            Invariant.Check(
                index > state.CommitIndex, "State Machine Safety: a committed entry is never replaced (paper §5.4.3)");
            state.Log.TruncateFrom(index);
            state.Outbox.PersistTruncation(index);
            state.FollowMembership();
        }

        LogIndex first = index;
        for (; at < entries.Length; at++)
        {
            Invariant.Check(entries[at].Term <= message.Term, "no entry is newer than the leader that sends it");
            state.Log.Append(entries[at]);
        }

        state.Outbox.PersistEntries(first, state.Log.LastIndex);
        state.FollowMembership();
    }

    private bool IsHere(LogIndex index, Term term) =>
        index <= state.Log.Base.Index
        || (index <= state.Log.LastIndex && state.Log.TermAt(index) == term);
}
