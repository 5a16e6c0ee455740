using Polly.CircuitBreaker;
using Polly.RateLimiting;
using Polly.Timeout;
using Replication.Errors;

namespace Replication.Federation.Routing;

/// <summary>The outcome of one request to one source: a response or an error.</summary>
internal sealed record Attempt(IsolatedSource Source, SourceResponse? Response, Exception? Error)
{
    public bool IsHedged { get; init; }

    /// <summary>Gets whether no other source may be asked. A copy must not bypass a denial.</summary>
    public bool IsFinal => Error is null or AccessDeniedException { IsUnauthenticated: false };

    /// <summary>Gets whether the request names a state that the store does not have.</summary>
    public bool HasBadPosition => Error is KeyValueStoreException
    {
        Error: StoreError.Compacted or StoreError.FutureRevision or StoreError.FutureTimestamp
            or StoreError.SessionLost or StoreError.TokenForeign,
    };

    public CoverageStatus Status => Error switch
    {
        null => CoverageStatus.Ok,
        TimeoutException or TimeoutRejectedException => CoverageStatus.TimedOut,
        AccessDeniedException { IsUnauthenticated: false } => CoverageStatus.Denied,
        NotSupportedException or ArgumentException or PartitionedNameException
            or KeyValueStoreException { Error: StoreError.NotMergeable } => CoverageStatus.Unsupported,
        _ => CoverageStatus.Missing,
    };

    /// <summary>Gets a text for callers. The message of an unknown exception could hold data or secrets.</summary>
    public string Reason => Error switch
    {
        TimeoutException or TimeoutRejectedException => "it timed out",
        RateLimiterRejectedException => "its concurrency limit and queue are full",
        BrokenCircuitException => "its circuit is open after repeated failures",
        ReplicationException or NotSupportedException or ArgumentException => Error.Message.TrimEnd('.'),
        _ => $"it failed with {Error?.GetType().Name}",
    };

    /// <summary>Tells a fault of the source from a refusal, which one caller could provoke at the others' expense.
    /// Invalid credentials are a fault, because they are the reader's own.</summary>
    public static bool IsFault(Exception? error) => error is not (null or OperationCanceledException
        or ArgumentException or NotSupportedException or AccessDeniedException { IsUnauthenticated: false }
        or KeyValueStoreException or RateLimiterRejectedException or BrokenCircuitException
        or TimeoutRejectedException or PartitionedNameException or NotPrimaryException { IsFromStandby: true });
}
