using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Finds out that an executor has stood still, by turns that come late (decision 0041).</summary>
internal struct StallWatch()
{
    private Instant _turnDueAt = Instant.Never;

    /// <summary>Gets or sets how late a turn may come without a stall: the heartbeat interval.</summary>
    public TimeSpan Tolerance { get; set; }

    /// <summary>Gets when a turn is wanted only to see whether it comes in time. Without it a follower could not tell
    /// its own stall from its leader's silence; as long as heartbeats come, it is put off.</summary>
    public Instant LookAt { get; private set; } = Instant.Never;

    /// <summary>Notes the beginning of a turn.</summary>
    /// <param name="now">Its moment.</param>
    /// <param name="hasItems">Whether anything came: an executor to which nothing comes is left to sleep.</param>
    /// <returns>How long the executor has stood still at least; zero if it hasn't.</returns>
    public TimeSpan TurnBegins(Instant now, bool hasItems)
    {
        TimeSpan late = now - _turnDueAt;
        _turnDueAt = Instant.Never;
        if (Tolerance == TimeSpan.Zero)
        {
            return TimeSpan.Zero;
        }

        LookAt = hasItems ? now + Tolerance + Tolerance : now < LookAt ? LookAt : Instant.Never;
        return late > Tolerance ? late : TimeSpan.Zero;
    }

    /// <summary>Notes when the next turn is due.</summary>
    public void TurnEnded(Instant nextDueAt) => _turnDueAt = nextDueAt;
}
