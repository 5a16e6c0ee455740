using Replication.Raft.Primitives;

namespace Replication.Raft.Roles;

/// <summary>When a leader gives up because no majority answers it (thesis §6.2 check quorum).</summary>
/// <remarks>Nothing that a read or a write promises rests on it: it only sends clients on to another node.</remarks>
internal sealed class QuorumCheck(RaftState state)
{
    private Instant _oversleptAt = new(long.MinValue);

    /// <summary>Gets when it is looked at next.</summary>
    public Instant Deadline { get; private set; }

    /// <summary>Gives the followers a whole election timeout from now on.</summary>
    public void Begin() => Deadline = state.Now + state.Config.ElectionTimeoutMax;

    /// <summary>Puts the next look off until the answers so far are too old.</summary>
    /// <param name="pause">How much later than usual the followers are asked again.</param>
    public void Renew(TimeSpan pause) => LookAt(state.Peers.HeardFromMajority(state.Now)
        + state.Config.ElectionTimeoutMax + pause + state.Health.Grace(state.Now));

    /// <summary>The leader has not run when heartbeats were due: its followers were not asked, and get time to answer.
    /// Once for each silence, so that a leader who is always late gives up too (decision 0038).</summary>
    public void Overslept()
    {
        if (state.Peers.HeardFromMajority(state.Now) >= _oversleptAt)
        {
            _oversleptAt = state.Now;
            LookAt(Deadline);
        }
    }

    /// <summary>Looks, if it is time, whether a majority has answered.</summary>
    /// <param name="pause">How much later than usual the followers are asked again.</param>
    /// <returns>Whether the leader must give up.</returns>
    public bool Fails(TimeSpan pause)
    {
        if (Deadline <= state.Now)
        {
            Renew(pause);
        }

        return Deadline <= state.Now;
    }

    private void LookAt(Instant moment) =>
        Deadline = Instant.Max(moment, _oversleptAt + state.Config.ElectionTimeoutMin);
}
