using Replication.Raft.Primitives;
using Replication.Raft.Progress;
using Replication.Raft.Reads;

namespace Replication.Raft.Roles;

/// <summary>How a leader confirms that it still leads, and serves reads by it (thesis §6.4 ReadIndex).</summary>
internal sealed class LeaderReads(RaftState state)
{
    private readonly LeaderLease _lease = new(state);
    private long _round;
    private long _readRound;
    private Instant _readRoundAt;
    private LogIndex _noOp;

    /// <summary>Gets when the round that a read waits for may be sent; never if none is needed or allowed.</summary>
    public Instant NextRoundAt
    {
        get
        {
            if (state.Reads.NewestRound <= _round)
            {
                return Instant.Never;
            }

            long answered = state.Peers.RoundOfMajority(_round);
            return _round - answered >= ReadIndexQueue.MaxRounds ? Instant.Never
                : answered >= _readRound ? state.Now
                : _readRoundAt + state.RoundPace.Spacing;
        }
    }

    /// <summary>Gets until when reads need no confirmation; zero without a lease.</summary>
    public Instant LeaseUntil => _lease.Until;

    /// <summary>Starts over for a new term.</summary>
    /// <param name="noOp">The first entry of the term.</param>
    public void Begin(LogIndex noOp)
    {
        _round = 0;
        _readRound = 0;
        _noOp = noOp;
        _lease.Begin(noOp);
    }

    /// <summary>Answers a read, or queues it for a round that is sent after this moment.</summary>
    /// <param name="readId">Its number.</param>
    /// <param name="from">The node that reads.</param>
    /// <remarks>
    /// A follower asked after its read began, and in this term: until then it had voted for nobody later, nor has this
    /// node until now. Where the two are a majority, nobody else can have led when the read began. That holds for this
    /// read alone: one that came before may have begun after the follower asked.
    /// </remarks>
    public void Add(long readId, NodeId from)
    {
        // Whatever earlier leaders committed lies before the no-op, so that its index covers all of it.
        LogIndex index = LogIndex.Max(state.CommitIndex, _noOp);
        PendingRead read = new(readId, from, index, _round + 1, state.Now + state.Config.ElectionTimeoutMax);
        if (state.CommitIndex >= _noOp && state.Peers.IsMajorityWith(from))
        {
            Confirm(read);
        }
        else if (!state.Reads.TryAdd(read))
        {
            state.AnswerRead(read, isConfirmed: false);
        }
    }

    /// <summary>Answers the reads that are confirmed.</summary>
    public void Serve()
    {
        if (state.Reads.IsEmpty || state.CommitIndex < _noOp)
        {
            // Until an entry of its own term is committed, a leader doesn't know what is (thesis §6.4, step 1).
            return;
        }

        long confirmed = state.Peers.RoundOfMajority(_round);
        while (state.Reads.TryTakeConfirmed(confirmed, out PendingRead read))
        {
            Confirm(read);
        }
    }

    /// <summary>Times the round that a follower has answered, and renews the lease.</summary>
    public void RoundAnswered()
    {
        state.RoundPace.Answered(state.Peers.RoundOfMajority(_round), state.Now);
        _lease.Renew(_round);
    }

    /// <summary>Fails the reads whose time is over.</summary>
    public void FailExpired()
    {
        while (state.Reads.TryTakeExpired(state.Now, out PendingRead read))
        {
            state.AnswerRead(read, isConfirmed: false);
        }
    }

    /// <summary>Starts a confirmation round.</summary>
    /// <param name="pause">How much later than usual the next one comes.</param>
    public void SendRound(TimeSpan pause)
    {
        _round++;
        if (state.Reads.NewestRound == _round)
        {
            (_readRound, _readRoundAt) = (_round, state.Now);
        }

        state.RoundPace.Sent(_round, state.Now);
        _lease.RoundBegins(_round);
        foreach (PeerProgress peer in state.Peers.All)
        {
            SendHeartbeat(peer, _round, pause);
        }
    }

    /// <summary>Tells a follower the commit index, and wants no answer: the next round will have one.</summary>
    /// <param name="peer">To whom.</param>
    public void TellCommit(PeerProgress peer) => SendHeartbeat(peer, Heartbeat.NoRound, TimeSpan.Zero);

    private void Confirm(in PendingRead read)
    {
        if (state.Peers.Find(read.From) is { } reader
            && reader.CommitTold < LogIndex.Min(read.Index, reader.MatchIndex))
        {
            // The follower must apply up to the read's index, so it should not wait for the next heartbeat.
            TellCommit(reader);
        }

        state.AnswerRead(read, isConfirmed: true);
    }

    private void SendHeartbeat(PeerProgress peer, long round, TimeSpan pause)
    {
        // It may overtake entries: it names no position that the follower hasn't acknowledged.
        LogIndex commit = LogIndex.Min(state.CommitIndex, peer.MatchIndex);
        peer.CommitTold = LogIndex.Max(peer.CommitTold, commit);
        state.Outbox.Send(new OutgoingMessage(OutgoingKind.Heartbeat)
        {
            From = state.Self,
            To = peer.Id,
            Term = state.CurrentTerm,
            CommitIndex = commit,
            Round = round,
            CompactionFloor = state.CompactionFloor,
            Pause = pause,
        });
    }
}
