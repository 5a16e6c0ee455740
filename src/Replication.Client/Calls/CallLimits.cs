namespace Replication.Grpc.Calls;

/// <summary>What ends a call early.</summary>
/// <param name="Timeout">The time allowed, which the server is told too; null for no limit.</param>
/// <param name="CancellationToken">Cancels the call.</param>
internal readonly record struct CallLimits(TimeSpan? Timeout = null, CancellationToken CancellationToken = default);
