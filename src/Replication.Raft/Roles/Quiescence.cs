using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Roles;

/// <summary>When a leader slows its heartbeats down, because nothing happens in the group: a node with thousands of
/// idle groups would do nothing else.</summary>
/// <remarks>Each slow heartbeat says how much longer than usual its follower may wait for the next one. Whatever
/// happens wakes the leader, a broken connection too; and whoever loses the connection to its leader waits no longer
/// than usual.</remarks>
internal sealed class Quiescence(RaftState state)
{
    /// <summary>How many heartbeat intervals without any work make a group idle.</summary>
    private const int QuietHeartbeats = 20;
    private Instant _busyUntil;

    /// <summary>Gets how much later than usual the next heartbeat comes; zero while the group is awake.</summary>
    public TimeSpan Pause { get; private set; }

    /// <summary>Starts over for a new term.</summary>
    public void Begin()
    {
        // Whoever is gone must have fallen silent by then: nobody is asked often enough afterwards to show it.
        TimeSpan quiet = QuietHeartbeats * state.Config.HeartbeatInterval;
        _busyUntil = state.Now + (quiet > state.Config.ElectionTimeoutMax ? quiet : state.Config.ElectionTimeoutMax);
        SetPause(TimeSpan.Zero);
    }

    /// <summary>Notes that something happens.</summary>
    /// <returns>Whether the group was idle.</returns>
    public bool Wake()
    {
        bool wasIdle = Pause > TimeSpan.Zero;
        foreach (PeerProgress peer in state.Peers.All)
        {
            if (wasIdle && peer.IsActive(state.Now))
            {
                // It had no reason to speak.
                peer.HeardAt = state.Now;
            }
        }

        Begin();
        return wasIdle;
    }

    /// <summary>Decides before heartbeats go out how long the next ones take.</summary>
    public void Decide() => SetPause(
        state.Config.IdleHeartbeatInterval > state.Config.HeartbeatInterval && state.Now >= _busyUntil && IsSettled
            ? state.Config.IdleHeartbeatInterval - state.Config.HeartbeatInterval
            : TimeSpan.Zero);

    // Who is away is not waited for: when it is back it asks for votes, and wakes the leader.
    private bool IsSettled
    {
        get
        {
            if (state.CommitIndex < state.Log.LastIndex || !state.Reads.IsEmpty || !state.Transfer.Target.IsNone)
            {
                return false;
            }

            // A leader that is about to give up must not put that off.
            if (state.Peers.HeardFromMajority(state.Now) + state.Config.ElectionTimeoutMax + Pause <= state.Now)
            {
                return false;
            }

            foreach (PeerProgress peer in state.Peers.All)
            {
                if (peer.IsActive(state.Now) && peer.CommitTold < state.CommitIndex)
                {
                    return false;
                }
            }

            return true;
        }
    }

    private void SetPause(TimeSpan pause)
    {
        Pause = pause;
        foreach (PeerProgress peer in state.Peers.All)
        {
            peer.Pause = peer.IsActive(state.Now) ? pause : TimeSpan.Zero;
        }
    }
}
