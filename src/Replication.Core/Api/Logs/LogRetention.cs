namespace Replication;

/// <summary>When a log trims its oldest records by itself. The default value keeps everything.</summary>
public readonly record struct LogRetention
{
    /// <summary>Gets the age at which a record is trimmed; null for no limit.</summary>
    public TimeSpan? MaxAge { get; init; }

    /// <summary>Gets the size above which the oldest records are trimmed; null for no limit.</summary>
    public long? MaxBytes { get; init; }

    /// <summary>Gets the size up to which the log keeps records that a named consumer or a standby still needs, in
    /// spite of the other limits. 0 waits for nobody.</summary>
    /// <remarks>By default (null), such records stay until the log has twice <see cref="MaxBytes"/>, they are seven
    /// days past <see cref="MaxAge"/>, or a replica has less than a fifth of its disk free. A size replaces all three
    /// bounds.</remarks>
    public long? WaitUpToBytes { get; init; }
}
