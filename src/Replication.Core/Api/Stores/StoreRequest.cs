using System.Diagnostics.CodeAnalysis;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication;

/// <summary>An argument of <see cref="IKeyValueStore.ExecuteAsync"/>. All kinds are in <see cref="StoreRequest"/>.
/// </summary>
/// <typeparam name="TResult">What the request returns.</typeparam>
public abstract record StoreRequest<TResult>
{
    private protected StoreRequest()
    {
    }

    /// <summary>Gets the stamp of a sender that may repeat the request, at this or another node.</summary>
    internal WriteStamp? Stamp { get; init; }

    /// <summary>Passes this request's result on as that of <see cref="IKeyValueStore.ExecuteAsync"/>, once an
    /// implementation has matched the kind of request.</summary>
    /// <typeparam name="T">The type parameter of that call.</typeparam>
    /// <exception cref="InvalidCastException">The call is for another kind of request.</exception>
    [SuppressMessage("Reliability", "CA2012", Justification = "The cast unboxes the task at once.")]
    public ValueTask<T> Return<T>(ValueTask<TResult> result) => (ValueTask<T>)(object)result;
}

/// <summary>The kinds of request, for those who implement or decorate a store. Applications call the methods of the
/// same names in <see cref="StoreRequestExtensions"/>, which describe the arguments.</summary>
public static class StoreRequest
{
    /// <summary>Creates a lease.</summary>
    public sealed record GrantLease(TimeSpan Ttl) : StoreRequest<LeaseInfo>
    {
        /// <summary>Gets the principal to record in the same log entry.</summary>
        internal OwnerId? Owner { get; init; }
    }

    /// <summary>Restarts a lease's time to live.</summary>
    public sealed record KeepAlive(long LeaseId) : StoreRequest<LeaseInfo?>;

    /// <summary>Ends a lease, and deletes its keys.</summary>
    public sealed record RevokeLease(long LeaseId) : StoreRequest<bool>;

    /// <summary>Reads a lease.</summary>
    public sealed record GetLease(long LeaseId) : StoreRequest<LeaseInfo?>;

    /// <summary>Reads a page of leases.</summary>
    public sealed record ListLeases(long AfterId) : StoreRequest<IReadOnlyList<LeaseSummary>>;

    /// <summary>Opens a session for retries.</summary>
    public sealed record OpenSession(TimeSpan? Timeout) : StoreRequest<ClientSession>
    {
        /// <summary>Gets the id under which the group stores the session; 0 to let the group choose.</summary>
        internal long BoundId { get; init; }
    }

    /// <summary>Closes a session for retries.</summary>
    public sealed record CloseSession(ClientSession Session) : StoreRequest<bool>;

    /// <summary>Adds an index.</summary>
    public sealed record CreateIndex(IndexDefinition Index) : StoreRequest<IndexInfo>;

    /// <summary>Removes an index.</summary>
    public sealed record DropIndex(IndexDefinition Index) : StoreRequest<bool>;

    /// <summary>Discards the history before a revision. The result is always true.</summary>
    public sealed record Compact(long Revision) : StoreRequest<bool>;

    /// <summary>Keeps a revision from automatic compaction. The result is always true.</summary>
    public sealed record HoldHistory(long HoldId, long Revision, TimeSpan Duration) : StoreRequest<bool>;

    /// <summary>Submits a transaction without waiting for its commit.</summary>
    public sealed record WriteTentative(KeyValueTransaction Transaction) : StoreRequest<TentativeWrite>;

    /// <summary>Reads the outcome of a tentative write.</summary>
    public sealed record GetOutcome(TentativeWrite Write) : StoreRequest<TentativeOutcome>;

    /// <summary>Gets the error for a request that an implementation does not know.</summary>
    internal static Exception Unknown(object? request) => request is null
        ? new ArgumentNullException(nameof(request))
        : new NotSupportedException($"This store cannot execute a request of type {request.GetType().Name}.");
}
