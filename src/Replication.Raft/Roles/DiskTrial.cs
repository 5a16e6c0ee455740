using Replication.Raft.Primitives;

namespace Replication.Raft.Roles;

/// <summary>How a leader whose disk hangs finds out whether another would do better: it writes a no-op, and gives way
/// if a voter has that on its disk an election timeout before it has itself.</summary>
/// <remarks>Disks often hang together, for nodes share the storage behind them. An election would then only make the
/// wait longer (decision 0038).</remarks>
internal sealed class DiskTrial(RaftState state)
{
    private LogIndex _noOp;

    /// <summary>Gets when the leader gives way unless its disk has caught up.</summary>
    public Instant Deadline { get; private set; } = Instant.Never;

    /// <summary>Forgets the trial: it is passed, or was one of an earlier term.</summary>
    public void End()
    {
        _noOp = LogIndex.Zero;
        Deadline = Instant.Never;
    }

    /// <summary>Appends the no-op, unless one is under way, or a hand-over, or this node is the only voter.</summary>
    /// <returns>Whether it was appended.</returns>
    public bool TryBegin()
    {
        // Who was asked to stand for election must not fall behind.
        if (_noOp > LogIndex.Zero || !state.Transfer.Target.IsNone || state.Peers.IsMajorityWith(state.Self))
        {
            return false;
        }

        state.Peers.EntriesFollow(state.Log.LastIndex, state.Now);
        state.Log.Append(new EntryHeader(state.CurrentTerm, EntryKind.NoOp, 0));
        _noOp = state.Log.LastIndex;
        state.Outbox.PersistEntries(_noOp, _noOp);
        return true;
    }

    /// <summary>Looks who has the no-op, after a disk has finished something.</summary>
    public void Compare()
    {
        if (state.Ledger.DurableIndex >= _noOp)
        {
            End();
        }
        else if (Deadline == Instant.Never && state.Peers.MatchedByBestVoter() >= _noOp)
        {
            Deadline = state.Now + state.Config.ElectionTimeoutMax;
        }
    }

    /// <summary>Looks whether the time is over. A hand-over may fail: it is so again an election timeout after
    /// that one's end.</summary>
    /// <returns>Whether the leader must give way.</returns>
    public bool Fails()
    {
        if (Deadline > state.Now)
        {
            return false;
        }

        Deadline = state.Now + (2 * state.Config.ElectionTimeoutMax);
        return true;
    }
}
