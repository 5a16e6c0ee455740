namespace Replication.Grpc.Calls;

/// <summary>What ends a call early.</summary>
/// <param name="Timeout">The time allowed, which the server is told too; null for no limit.</param>
/// <param name="CancellationToken">Cancels the call.</param>
internal readonly record struct CallLimits(TimeSpan? Timeout = null, CancellationToken CancellationToken = default)
{
    /// <summary>Gets how long the attempt may take while it makes progress; zero for no more than its timeout.
    /// </summary>
    public TimeSpan MaxTime { get; init; }

    /// <summary>Gets whether the request is large. The server is then told <see cref="MaxTime"/>.</summary>
    public bool IsUpload { get; init; }
}
