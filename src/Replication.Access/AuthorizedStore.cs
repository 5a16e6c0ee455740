using Replication.Access.Filtering;
using Replication.Access.Rules;
using Replication.Kv;
using Replication.Sessions;

namespace Replication.Access;

/// <summary>A store as one principal may use it under the current policy. Cheap to create, and thread-safe.</summary>
/// <remarks>Ranges omit hidden keys, and values omit masked fields. Any other request that exceeds the principal's
/// rights throws <see cref="AccessDeniedException"/> before it has an effect. This class implements the interface
/// itself, so that a new member cannot be forwarded without a check.</remarks>
/// <param name="store">The store, which is not owned. Unless it is a <see cref="KeyValueStore"/>, using a lease needs
/// rights on all keys.</param>
/// <param name="access">Supplies the policy.</param>
/// <param name="principal">The caller.</param>
public sealed class AuthorizedStore(IKeyValueStore store, AccessController access, Principal principal) : IKeyValueStore
{
    private const AccessRights ReadOrWrite = AccessRights.Read | AccessRights.Write;

    /// <inheritdoc/>
    public string Name => store.Name;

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
    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Put"), new KeyValueOperation(KeyValueOperationKind.Put, key))
            .ApplyAsync(store.PutAsync(key, value, request, cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Delete"), new KeyValueOperation(KeyValueOperationKind.Delete, key))
            .ApplyAsync(store.DeleteAsync(key, request, cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        RequestId request = default, CancellationToken cancellationToken = default) =>
        WriteAsync(new KeyValueBatch(2).RequireValue(key, expected).Put(key, value), request, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
        CancellationToken cancellationToken = default) =>
        BatchFilter.Check(Check("Append"), new KeyValueOperation(KeyValueOperationKind.Append, key))
            .ApplyAsync(store.AppendAsync(key, suffix, request, cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> WriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default) =>
        CheckBatch(batch).ApplyAsync(InSession(request).WriteAsync(batch, request, cancellationToken));

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default) =>
        CheckBatch(batch).ApplyAsync(InSession(options.Request).CommitBatchAsync(batch, options, cancellationToken));

    /// <inheritdoc/>
    public ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        TransactionFilter.Check(Check("Txn"), transaction) is { } filter
            ? filter.CommitAsync(InSession(options.Request), options, cancellationToken)
            : InSession(options.Request).CommitAsync(transaction, options, cancellationToken);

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
        Demand(AccessRights.Write, "GrantLease").GrantLeaseAsync(ttl, cancellationToken);

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        await DemandLeaseAsync(leaseId, "KeepAlive", cancellationToken).ConfigureAwait(false);
        return await store.KeepAliveAsync(leaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        await DemandLeaseAsync(leaseId, "RevokeLease", cancellationToken).ConfigureAwait(false);
        return await store.RevokeLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken = default)
    {
        await LeaseCheck.DemandAsync(Check("GetLease"), ReadOrWrite, store, [leaseId], cancellationToken)
            .ConfigureAwait(false);
        return await store.GetLeaseAsync(leaseId, cancellationToken).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        Demand(AccessRights.Write, "OpenSession").OpenSessionAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        Demand(AccessRights.Write, "CloseSession").CloseSessionAsync(session, cancellationToken);

    private static async ValueTask<KeyValueReadResult> MaskAsync(ValueTask<KeyValueReadResult> read, JsonMask mask)
    {
        KeyValueReadResult result = await read.ConfigureAwait(false);
        return result with { Value = mask.Apply(result.Value.Span) };
    }

    private AccessCheck Check(string operation) => new(access, principal, Name, operation);

    private BatchFilter CheckBatch(KeyValueBatch batch) =>
        BatchFilter.Check(Check("Write"), (batch ?? throw new ArgumentNullException(nameof(batch))).AsSpan());

    private StoreRights DemandRead(KeyRange range, string operation) =>
        access.DemandAny(principal, AccessRights.Read, Name, range, operation);

    // A request id changes its session, even if the request only reads.
    private IKeyValueStore InSession(RequestId request) =>
        request == default ? store : Demand(AccessRights.Write, "Session");

    private IKeyValueStore Demand(AccessRights anyOf, string operation)
    {
        Check(operation).Any(anyOf, KeyRange.All);
        return store;
    }

    private async ValueTask DemandLeaseAsync(long leaseId, string operation, CancellationToken token) =>
        LeaseCheck.ThrowIfRejected(
            await LeaseCheck.BeforeWriteAsync(Check(operation), store, [leaseId], token).ConfigureAwait(false));
}
