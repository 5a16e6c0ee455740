using Replication.Raft.Log;
using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Reads;

/// <summary>How long a leader knows that no other node can lead: a majority promised to vote for nobody meanwhile
/// (thesis §6.4.1).</summary>
/// <remarks>
/// It counts from when a confirmation round was sent, for the promises begin later. It ends when the leader asks
/// another to stand for election, for good in that term, and when the membership changes, until that is committed.
/// </remarks>
internal sealed class LeaderLease(RaftState state)
{
    // While no majority answers, later rounds aren't remembered: the lease is over by then anyway.
    private const int SentMax = ReadIndexQueue.MaxRounds;
    private readonly Ring<SentRound> _sent = new();
    private LogIndex _noOp;
    private LogIndex _membershipIndex;
    private Instant _until;

    /// <summary>Gets its end; zero if there is none.</summary>
    public Instant Until =>
        _until != default && MayBeHeld && _membershipIndex == state.Log.Memberships.LatestIndex ? _until : default;

    // What holds the duration, and that it is in force, must be committed, in this leader's term.
    private bool MayBeHeld =>
        state.Membership.LeaseDuration > TimeSpan.Zero
        && state.CommitIndex >= CommitNeeded
        && state.Transfer.AskedIn != state.CurrentTerm;

    private LogIndex CommitNeeded => LogIndex.Max(_noOp, state.Log.Memberships.LatestIndex);

    /// <summary>Starts over for a new term.</summary>
    /// <param name="noOp">The first entry of the term.</param>
    public void Begin(LogIndex noOp)
    {
        _noOp = noOp;
        _sent.Clear();
        _until = default;
    }

    /// <summary>Notes a confirmation round before its messages are made.</summary>
    /// <param name="round">Its number.</param>
    public void RoundBegins(long round)
    {
        if (!MayBeHeld)
        {
            return;
        }

        if (_membershipIndex != state.Log.Memberships.LatestIndex)
        {
            FollowMembership();
        }

        foreach (PeerProgress peer in state.Peers.All)
        {
            // From here on it has the duration on its disk, and nothing of an older leader behind it: it keeps its
            // promise even if it restarts.
            if (peer.PromisesFrom == PeerProgress.NoPromise && peer.MatchIndex >= CommitNeeded)
            {
                peer.PromisesFrom = round;
            }
        }

        if (_sent.Count < SentMax)
        {
            _sent.Add(new SentRound(round, state.Now));
        }

        Renew(round);
    }

    /// <summary>Counts the lease from the newest round to which a majority promised.</summary>
    /// <param name="latest">The latest round.</param>
    public void Renew(long latest)
    {
        if (_sent.Count == 0)
        {
            return;
        }

        long promised = state.Peers.RoundPromisedByMajority(latest);
        while (_sent.Count > 0 && _sent[0].Round <= promised)
        {
            // Here a clock may run slow, there one fast.
            _until = _sent[0].At + (state.Membership.LeaseDuration * (1 - (2 * state.Config.ClockDriftMax)));
            _sent.RemoveOldest(1);
        }
    }

    private void FollowMembership()
    {
        _membershipIndex = state.Log.Memberships.LatestIndex;
        _until = default;
        _sent.Clear();
        foreach (PeerProgress peer in state.Peers.All)
        {
            peer.PromisesFrom = PeerProgress.NoPromise;
        }
    }

    private readonly record struct SentRound(long Round, Instant At);
}
