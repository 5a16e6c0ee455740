namespace Replication;

/// <summary>The requested record of a log was trimmed. Continue from <see cref="FirstPosition"/>.</summary>
public sealed class LogTrimmedException : ReplicationException
{
    /// <summary>Creates an error.</summary>
    /// <param name="name">The log.</param>
    /// <param name="position">The position asked for.</param>
    /// <param name="firstPosition">The first position kept.</param>
    public LogTrimmedException(string name, long position, long firstPosition)
        : base(
            $"Log '{name}' no longer has record {position}: it was trimmed. The first available position is "
            + $"{firstPosition}.")
    {
        Position = position;
        FirstPosition = firstPosition;
    }

    /// <summary>Gets the requested position.</summary>
    public long Position { get; }

    /// <summary>Gets the first position kept.</summary>
    public long FirstPosition { get; }
}
