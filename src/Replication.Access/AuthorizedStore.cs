using Replication.Access.Binding;
using Replication.Access.Filtering;
using Replication.Access.Rules;
using Replication.Kv;
using Replication.Sessions;

namespace Replication.Access;

/// <summary>A store as one principal may use it under the current policy. Cheap to create, and thread-safe.</summary>
/// <remarks>Ranges omit hidden keys, and values omit masked fields. Any other request that exceeds the principal's
/// rights throws <see cref="AccessDeniedException"/> before it has an effect. This class implements the interface
/// itself, so that a new member cannot be forwarded without a check.</remarks>
/// <param name="store">The store, which is not owned. Leases and retry sessions are denied unless it is a
/// <see cref="KeyValueStore"/> with a replica on this node, because no other store can check their owners.</param>
/// <param name="access">Supplies the policy.</param>
/// <param name="principal">The caller.</param>
public sealed class AuthorizedStore(IKeyValueStore store, AccessController access, Principal principal)
    : IKeyValueStore, IDurableHandle
{
    private const AccessRights ReadOrWrite = AccessRights.Read | AccessRights.Write;

    /// <inheritdoc/>
    public string Name => store.Name;

    WriteDurability IDurableHandle.DefaultDurability => DurabilityBarrier.LevelOf(store);

    /// <inheritdoc/>
    public ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        Check("Get").Key(AccessRights.Read, key.Span).Mask is { } mask
            ? MaskAsync(store.GetAsync(key, consistency, cancellationToken), mask)
            : store.GetAsync(key, consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency = default,
        CancellationToken cancellationToken = default)
    {
        KeyRange range = new() { From = from, To = to };
        StoreRights rights = DemandRead(range, "Scan");
        return rights.ShowsAll(range)
            ? store.ScanPageAsync(from, to, limit, consistency, cancellationToken)
            : new FilteredScan(store, rights, new(range) { Limit = limit }).ReadAsync(consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        StoreRights rights = DemandRead(query.Range, "Scan");
        return rights.ShowsAll(query.Range)
            ? store.ReadRangeAsync(query, consistency, cancellationToken)
            : new FilteredScan(store, rights, query).ReadAsync(consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public async ValueTask<ChangeBatch> ReadChangesAsync(
        ChangeQuery query, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        StoreRights rights = DemandRead(query.Range, "ReadChanges");
        return ChangeFilter.Apply(
            rights, query.Range, await store.ReadChangesAsync(query, cancellationToken).ConfigureAwait(false));
    }

    /// <inheritdoc/>
    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        return access.GuardStreamAsync(
            token => ChangeFilter.WatchAsync(store, query, () => access.Policy.RightsOf(principal, Name), token),
            () => DemandRead(query.Range, "Watch"), cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken = default) =>
        Demand(AccessRights.Read | AccessRights.Admin, "HoldHistory")
            .HoldHistoryAsync(holdId, revision, duration, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Put"), new KeyValueOperation(KeyValueOperationKind.Put, key))
            .ApplyAsync(store.TryPutAsync(key, value, principal.Translate(request), cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Delete"), new KeyValueOperation(KeyValueOperationKind.Delete, key))
            .ApplyAsync(store.TryDeleteAsync(key, principal.Translate(request), cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        TryWriteAsync(new KeyValueBatch(2).RequireValue(key, expected).Put(key, value), request, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Append"), new KeyValueOperation(KeyValueOperationKind.Append, key))
            .ApplyAsync(store.TryAppendAsync(key, suffix, principal.Translate(request), cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default) =>
        CheckBatch(batch).ApplyAsync(store.TryWriteAsync(batch, InSession(request), cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default) =>
        CheckBatch(batch).ApplyAsync(store.TryCommitBatchAsync(batch, InSession(options), cancellationToken));

    /// <inheritdoc/>
    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        TransactionFilter.Check(Check("Txn"), transaction) is { } filter
            ? filter.CommitAsync(store, InSession(options), cancellationToken)
            : store.TryCommitAsync(transaction, InSession(options), cancellationToken);

    /// <inheritdoc/>
    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default) =>
        TransactionFilter.Check(Check("TentativeTxn"), transaction) is { } filter
            ? filter.WriteTentativeAsync(store, cancellationToken)
            : store.WriteTentativeAsync(transaction, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken = default) =>
        Demand(AccessRights.Write, "GetOutcome").GetOutcomeAsync(write, cancellationToken);

    /// <inheritdoc/>
    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        Check("Compact").All(AccessRights.Admin, KeyRange.All);
        return store.CompactAsync(revision, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default)
    {
        Check("ListLeases").All(AccessRights.Read, KeyRange.All);
        return store.ListLeasesAsync(afterId, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken = default) =>
        LeaseBinding.GrantAsync(Check("GrantLease"), Demand(AccessRights.Write, "GrantLease"), ttl, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        return await DemandLeaseAsync(leaseId, revokes: false, cancellationToken).ConfigureAwait(false)
            ? await store.KeepAliveAsync(leaseId, cancellationToken).ConfigureAwait(false)
            : null;
    }

    /// <inheritdoc/>
    public async ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        return await DemandLeaseAsync(leaseId, revokes: true, cancellationToken).ConfigureAwait(false)
            && await store.RevokeLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        await LeaseCheck.DemandAsync(Check("GetLease"), ReadOrWrite, store, [leaseId], cancellationToken)
            .ConfigureAwait(false);
        return await store.GetLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    /// <remarks>It needs the admin right on the prefix. For an index that exists, the read right is enough.</remarks>
    public ValueTask<IndexInfo> CreateIndexAsync(
        IndexDefinition index, CancellationToken cancellationToken = default) =>
        IndexAccess.CreateAsync(Check("CreateIndex", index), store, index, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<bool> DropIndexAsync(IndexDefinition index, CancellationToken cancellationToken = default) =>
        IndexAccess.DropAsync(Check("DropIndex", index), store, index, cancellationToken);

    /// <inheritdoc/>
    /// <remarks>It omits indexes on prefixes that the principal may neither read nor administer.</remarks>
    public ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        AccessCheck check = Check("ListIndexes");
        check.Any(ReadOrWrite | AccessRights.Admin, KeyRange.All);
        return IndexAccess.ListAsync(check.Rights, store, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    /// <remarks>It is denied if a mask covers an indexed member.</remarks>
    public ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        return IndexAccess.ReadAsync(Check("ReadIndex", query.Index), store, query, consistency, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        AccessCheck check = Check("OpenSession");
        check.Any(AccessRights.Write, KeyRange.All);
        return !check.Binds ? store.OpenSessionAsync(timeout, cancellationToken)
            : store is not KeyValueStore { Routed: null } local ? throw Owners.NeedsNode(check, "a session")
            : SessionBinding.OpenAsync(check, local.OpenBoundSessionAsync, timeout, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        Demand(AccessRights.Write, "CloseSession").CloseSessionAsync(principal.Translate(session), cancellationToken);

    /// <summary>Checks a put that the caller submits itself, and returns the request id to use.</summary>
    internal RequestId AuthorizePut(KeyValueOperation put, RequestId request)
    {
        // The result of a put reveals nothing, so it needs no filter.
        _ = BatchFilter.Check(Check("Write"), put);
        return InSession(request);
    }

    private static async ValueTask<KeyValueReadResult> MaskAsync(ValueTask<KeyValueReadResult> read, JsonMask mask)
    {
        KeyValueReadResult result = await read.ConfigureAwait(false);
        return result with { Value = mask.Apply(result.Value.Span) };
    }

    private AccessCheck Check(string operation) => new(access, principal, Name, operation);

    private AccessCheck Check(string operation, IndexDefinition index)
    {
        ArgumentNullException.ThrowIfNull(index);
        return Check($"{operation} {index.Name}");
    }

    private BatchFilter CheckBatch(KeyValueBatch batch) =>
        BatchFilter.Check(Check("Write"), (batch ?? throw new ArgumentNullException(nameof(batch))).AsSpan());

    private StoreRights DemandRead(KeyRange range, string operation) =>
        access.DemandAny(principal, AccessRights.Read, Name, range, operation);

    // A request id changes its session, even if the request only reads.
    private RequestId InSession(RequestId request)
    {
        if (request with { Stamp = null } != default)
        {
            Demand(AccessRights.Write, "Session");
        }

        return principal.Translate(request);
    }

    private CommitOptions InSession(CommitOptions options) => options with { Request = InSession(options.Request) };

    private IKeyValueStore Demand(AccessRights anyOf, string operation)
    {
        Check(operation).Any(anyOf, KeyRange.All);
        return store;
    }

    // Returns false if the lease is known not to exist.
    private async ValueTask<bool> DemandLeaseAsync(long leaseId, bool revokes, CancellationToken token)
    {
        AccessCheck check = Check(revokes ? "RevokeLease" : "KeepAlive");
        LeaseCheck.ThrowIfRejected(
            await LeaseCheck.BeforeWriteAsync(check, store, [leaseId], token, revokes).ConfigureAwait(false));
        return LeaseCheck.Admit(check, store, leaseId, revokes);
    }
}
