using Replication.Access;
using Replication.Access.Filtering;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Kv.Watching;

namespace Replication.Grpc.Api;

/// <summary>A watch that a <see cref="WatchLoop"/> serves from a replica on this node. Only the loop changes it.
/// </summary>
internal sealed class LocalWatch(KeyValueStore store, Caller? caller, ChangesRequest request, WatchOutput output)
{
    private AccessPolicy? _allowedBy;

    public KeyValueStore Store => store;

    public ChangesRequest Request => request;

    public WatchOutput Output => output;

    public ChangeQuery Query { get; } = ChangeQuery.Validated(request.ToStore());

    /// <summary>Gets or sets its place in the store's dispatcher; null before it starts.</summary>
    public StoreWatch? Source { get; set; }

    /// <summary>Gets the caller's rights if they hide or mask some of the watched keys.</summary>
    public StoreRights? Filter { get; private set; }

    /// <summary>Gets or sets what it waits for, such as credit or memory. The loop skips it meanwhile.</summary>
    public Task? Pause { get; set; }

    /// <summary>Gets or sets the last revision of which the client was told.</summary>
    public long Revision { get; set; }

    public TimeSpan SentAt { get; set; }

    /// <summary>Gets or sets its place in the <see cref="ProgressSchedule"/>.</summary>
    public TimeSpan CheckAt { get; set; }

    public bool IsProgressDue { get; set; }

    /// <summary>Gets or sets whether it has asked for memory of its own for the next batch.</summary>
    public bool HasReserved { get; set; }

    public bool HasEnded { get; set; }

    /// <summary>Gets the reason for its end. A watch never ends without one.</summary>
    public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Applies the current policy, unless it has already.</summary>
    /// <exception cref="AccessDeniedException">The caller may read none of the keys.</exception>
    public void Authorize()
    {
        if (caller?.Access.Policy is { } policy && policy != _allowedBy)
        {
            StoreRights rights =
                caller.Access.DemandAny(caller.Principal, AccessRights.Read, store.Name, Query.Range, "Watch");
            (_allowedBy, Filter) = (policy, rights.ShowsAll(Query.Range) ? null : rights);
        }
    }

    public ChangeBatch Visible(ChangeBatch batch) =>
        Filter is null ? batch : ChangeFilter.Apply(Filter, Query.Range, batch);
}
