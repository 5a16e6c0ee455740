namespace Replication.Grpc.Following;

/// <summary>Knows which cluster is a group's primary. Thread-safe.</summary>
internal interface IPrimaryTracker
{
    TimeProvider Time { get; }

    TimeSpan CallTimeout { get; }

    /// <summary>Gets the primary; null if a call must wait for one.</summary>
    Primary? Current { get; }

    bool IsDisposed { get; }

    /// <summary>Tells whether a call that began at a timestamp may go on.</summary>
    bool HasTime(long start);

    /// <summary>Gets the primary, or waits for one as long as a call that began at a timestamp may.</summary>
    ValueTask<Primary> FindAsync(long start, CancellationToken token);

    /// <summary>Looks for a new primary, and pauses before the caller's next attempt.</summary>
    Task RefreshAsync(CancellationToken token);
}
