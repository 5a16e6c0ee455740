using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Roles;

/// <summary>
/// How a leader gives its office to another node (thesis §3.10), on request or to one of higher priority.
/// </summary>
internal sealed class HandOver(RaftState state)
{
    /// <summary>A leader hands over by priority at most once in this many election timeouts, so that a node which
    /// can't keep the office doesn't get it over and over.</summary>
    private const int PriorityPauseTimeouts = 10;

    private Instant _priorityAllowedAt;

    /// <summary>Starts over as a new leader: it stays for one election timeout at least.</summary>
    public void Begin() =>
        _priorityAllowedAt = Instant.Max(state.Now + state.Config.ElectionTimeoutMax, _priorityAllowedAt);

    /// <summary>Begins a hand-over; proposals are refused until it ends.</summary>
    /// <param name="target">The node, ignored if it is no voter; none picks the most up-to-date voter that is
    /// active.</param>
    public void Begin(NodeId target)
    {
        NodeId chosen = target.IsNone ? MostUpToDate() : target;
        if (state.Peers.Find(chosen) is not { IsVoter: true } peer || chosen == state.Transfer.Target
            || state.Now < peer.SuspendedUntil)
        {
            return;
        }

        state.Transfer.Begin(chosen, state.Now + state.Config.ElectionTimeoutMax);
        AskIfCaughtUp();
    }

    /// <summary>Asks the target to stand for election once it holds the whole log.</summary>
    public void AskIfCaughtUp()
    {
        if (state.Transfer.IsAsked
            || state.Peers.Find(state.Transfer.Target) is not { } peer
            || peer.MatchIndex < state.Log.LastIndex)
        {
            return;
        }

        state.Transfer.Asked(state.CurrentTerm);
        state.Outbox.Send(new TimeoutNow { From = state.Self, To = peer.Id, Term = state.CurrentTerm });
    }

    /// <summary>Takes proposals again if the target didn't take over within an election timeout.</summary>
    public void GiveUpIfDue()
    {
        if (state.Transfer.Deadline <= state.Now)
        {
            state.Transfer.Clear();
        }
    }

    /// <summary>Hands over to a voter of higher priority that is active and close behind.</summary>
    /// <param name="noOp">The first entry of this leader's term.</param>
    public void PreferHigherPriority(LogIndex noOp)
    {
        if (!state.Transfer.Target.IsNone || state.Now < _priorityAllowedAt || state.CommitIndex < noOp)
        {
            return;
        }

        NodeId chosen = NodeId.None;
        int priority = state.Membership.Find(state.Self)?.Priority ?? 0;
        foreach (PeerProgress peer in state.Peers.All)
        {
            bool isCaughtUp = peer.Mode == ProgressMode.Replicate && peer.MatchIndex >= state.CommitIndex;
            if (peer.IsVoter && peer.Priority > priority && isCaughtUp && peer.IsActive(state.Now)
                && state.Now >= peer.SuspendedUntil)
            {
                chosen = peer.Id;
                priority = peer.Priority;
            }
        }

        if (!chosen.IsNone)
        {
            _priorityAllowedAt = state.Now + (PriorityPauseTimeouts * state.Config.ElectionTimeoutMax);
            Begin(chosen);
        }
    }

    /// <summary>Gives the office up for good, for this node is no member any more; the best voter stands at
    /// once.</summary>
    /// <remarks>Thesis §4.2.2.</remarks>
    public void Resign()
    {
        if (MostUpToDate() is { IsNone: false } successor)
        {
            state.Outbox.Send(new TimeoutNow { From = state.Self, To = successor, Term = state.CurrentTerm });
        }

        state.BecomeFollower(NodeId.None);
    }

    private NodeId MostUpToDate()
    {
        NodeId best = NodeId.None;
        LogIndex match = new(-1);
        foreach (PeerProgress peer in state.Peers.All)
        {
            if (peer.IsVoter && peer.IsActive(state.Now) && peer.MatchIndex > match && state.Now >= peer.SuspendedUntil)
            {
                best = peer.Id;
                match = peer.MatchIndex;
            }
        }

        return best;
    }
}
