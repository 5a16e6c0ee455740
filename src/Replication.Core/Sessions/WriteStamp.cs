namespace Replication.Sessions;

/// <summary>A point in a group's log that precedes a write's first attempt.</summary>
/// <param name="History">The history id; 0 if it is unknown, or if the group does not deduplicate writes.</param>
/// <param name="Position">The index of a committed entry.</param>
internal readonly record struct WriteBasis(long History, long Position)
{
    public bool IsNone => History == 0;
}

/// <summary>Identifies all attempts of one write, so that at most one of them executes.</summary>
/// <param name="Writer">A random number other than 0 that names the sender.</param>
/// <param name="Sequence">The sender's number for the write, from 0 to <see cref="MaxSequence"/>.</param>
/// <param name="Basis">Equal in all attempts. Without one, a resent attempt can only fetch the first one's result.
/// </param>
internal sealed record WriteStamp(long Writer, long Sequence, WriteBasis Basis)
{
    public const long MaxSequence = (1L << 55) - 1;

    /// <summary>The reason for an attempt from another history, or one whose record may be gone. Sending the stamp
    /// again is useless. The outcome is Rejected only if no attempt can have executed.</summary>
    public const RejectReason Refused = (RejectReason)110;

    /// <summary>Gets the marker for a caller that has no stamp but can try another node. The group stamps its write,
    /// and waits only briefly for a leader.</summary>
    public static WriteStamp Unstamped { get; } = new(0, 0, default);

    /// <summary>Gets whether an earlier attempt may have executed, or may still execute.</summary>
    public bool IsResent { get; init; }

    /// <summary>Gets a hash of the authenticated caller, which the server sets; 0 without authentication.</summary>
    public long Principal { get; init; }

    /// <summary>Gets whether another attempt can execute, so that this one must not run unstamped.</summary>
    public bool NeedsDeduplication => IsResent || !Basis.IsNone;

    public bool IsValid => Writer != 0 && Sequence is >= 0 and <= MaxSequence && Basis.Position >= 0;
}
