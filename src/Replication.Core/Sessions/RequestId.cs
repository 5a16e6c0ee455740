using Replication.Sessions;

namespace Replication;

/// <summary>Identifies a write, so that retries execute it once. Get one from <see cref="ClientSession.Next"/>. The
/// default value means none.</summary>
/// <param name="SessionId">The session's id.</param>
/// <param name="Sequence">The write's number within the session, from 1. A retry must have the same command.</param>
/// <param name="AcknowledgedBelow">The group may forget the results of all lower sequences.</param>
public readonly record struct RequestId(long SessionId, long Sequence, long AcknowledgedBelow)
{
    /// <summary>The lowest number of a bound session. No log index reaches it.</summary>
    internal const long MinBoundSession = 1L << 62;

    /// <summary>Gets whether this is the default value, which identifies no write.</summary>
    public bool IsNone => SessionId == 0;

    /// <summary>Gets the stamp of a write that its sender may send again. It needs no session.</summary>
    internal WriteStamp? Stamp { get; init; }
}
