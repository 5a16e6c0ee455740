using Replication.Raft.Primitives;

namespace Replication.Groups.Scheduling;

/// <summary>Finds out that an executor has stood still, by turns that come late (decision 0038).</summary>
internal struct StallWatch()
{
    private const int RepeatAfterTolerances = 20;

    private Instant _turnDueAt = Instant.Never;
    private TimeSpan _told;
    private Instant _repeatAt;

    /// <summary>Gets or sets how late a turn may come without a stall: the heartbeat interval.</summary>
    public TimeSpan Tolerance { get; set; }

    /// <summary>Gets when a turn is wanted only to see whether it comes in time. Without it a follower could not tell
    /// its own stall from its leader's silence; as long as heartbeats come, it is put off.</summary>
    public Instant LookAt { get; private set; } = Instant.Never;

    /// <summary>Notes the beginning of a turn.</summary>
    /// <param name="now">Its moment.</param>
    /// <param name="hasItems">Whether anything came: only then a look follows.</param>
    /// <returns>How long the executor has stood still at least; zero if it hasn't.</returns>
    public TimeSpan TurnBegins(Instant now, bool hasItems)
    {
        TimeSpan late = now - _turnDueAt;
        if (Tolerance == TimeSpan.Zero)
        {
            return TimeSpan.Zero;
        }

        LookAt = hasItems ? now + Tolerance + Tolerance : now < LookAt ? LookAt : Instant.Never;
        return late > Tolerance ? late : TimeSpan.Zero;
    }

    /// <summary>Decides whether the groups are told of a stall: not soon after one that was as long. To tell thousands
    /// takes time, and must not make the next turn late again and again.</summary>
    /// <param name="now">The current moment.</param>
    /// <param name="stall">How long it was.</param>
    public bool TryTell(Instant now, TimeSpan stall)
    {
        if (stall <= _told && now < _repeatAt)
        {
            return false;
        }

        (_told, _repeatAt) = (stall, now + (RepeatAfterTolerances * Tolerance));
        return true;
    }

    /// <summary>Notes the end of a turn.</summary>
    /// <param name="now">Its moment.</param>
    /// <param name="nextDeadline">When the next is wanted; the past for at once.</param>
    public void TurnEnded(Instant now, Instant nextDeadline) => _turnDueAt = Instant.Max(now, nextDeadline);
}
