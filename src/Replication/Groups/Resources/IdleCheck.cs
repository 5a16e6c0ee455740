using Replication.Raft.Primitives;

namespace Replication.Groups.Resources;

/// <summary>Tells when a group's writes have paused, so that it can give back the buffers that a burst has grown.
/// </summary>
internal struct IdleCheck
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private Instant _checkAt;
    private LogIndex _applied;

    /// <summary>Returns true once for each interval in which nothing was applied.</summary>
    public bool Check(Instant now, LogIndex applied)
    {
        if (now < _checkAt)
        {
            return false;
        }

        bool isIdle = applied == _applied;
        (_checkAt, _applied) = (now + Interval, applied);
        return isIdle;
    }
}
