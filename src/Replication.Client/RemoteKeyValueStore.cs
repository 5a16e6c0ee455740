using Replication.Access;
using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Remote;
using Replication.Kv;
using Replication.Kv.Shell;
using Replication.Sessions;
using CopyRule = Replication.CopyRule;
using RequestId = Replication.RequestId;

namespace Replication;

/// <summary>
/// A key-value store of a cluster, reached over the network. Same calls and outcomes as <see cref="KeyValueStore"/>.
/// </summary>
/// <remarks>
/// Callable from any thread. The leader is found and followed. Reads and writes are retried while there is time, and a
/// write executes at most once. It is Indeterminate if its response is lost and the deadline passes, the store's
/// history changes, or the cluster does not deduplicate writes. If nothing was sent, it is Rejected(NoQuorum).
/// Leave keys and values unchanged until the call ends.
/// </remarks>
public sealed class RemoteKeyValueStore : IKeyValueStore, IDurableHandle
{
    private readonly RemoteCaller _caller;
    private readonly StoreCalls _calls;
    private readonly RemoteWatcher _watcher;
    private CopyRule? _acknowledgement;

    internal RemoteKeyValueStore(string name, RemoteCaller caller)
    {
        Name = name;
        _caller = caller;
        _calls = new StoreCalls(name, caller);
        _watcher = new RemoteWatcher(name, caller, _calls);
    }

    /// <summary>Gets the name of the group.</summary>
    public string Name { get; }

    WriteDurability IDurableHandle.DefaultDurability => new(_acknowledgement);

    internal RemoteImport Import => new(Name, _calls);

    private IndexCalls Indexes => field ??= new(Name, _caller);

    /// <summary>Gets this store with another moment at which its writes are acknowledged; as
    /// <see cref="KeyValueStore.WithAcknowledgement"/>.</summary>
    /// <param name="rule">Where an entry must be, besides on a majority.</param>
    /// <returns>The same store, for as many calls as wanted.</returns>
    public RemoteKeyValueStore WithAcknowledgement(CopyRule rule)
    {
        ArgumentNullException.ThrowIfNull(rule);
        RemoteKeyValueStore other = (RemoteKeyValueStore)MemberwiseClone();
        other._acknowledgement = rule;
        return other;
    }

    /// <summary>Gets a reader whose calls have the rights of another principal. A node with a policy accepts them only
    /// from a gateway that the policy lists; a node without one ignores the principal.</summary>
    /// <param name="principal">A caller that this process has authenticated.</param>
    public ForwardingReader OnBehalfOf(Principal principal)
    {
        ArgumentNullException.ThrowIfNull(principal);
        return new ForwardingReader(Name, _calls, principal);
    }

    /// <summary>Reads a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="consistency">How fresh the answer must be; the store's default if omitted.</param>
    /// <param name="cancellationToken">Stops the wait, nothing else.</param>
    /// <returns>The value and what was served.</returns>
    /// <exception cref="QuorumUnavailableException">No node could serve the read in time. Safe to retry.</exception>
    /// <exception cref="ArgumentException">The key is outside the limits.</exception>
    /// <exception cref="GroupNotFoundException">There is no such store.</exception>
    public async ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        GetRequest request = ReadRequests.Get(Name, key, consistency);
        RemoteResult<GetResponse> result = await _caller
            .CallAsync(KeyValueMethods.Get, request, CallKinds.Of(consistency), cancellationToken)
            .ConfigureAwait(false);
        GetResponse response = result.Response ?? throw _calls.ReadFailure(result, cancellationToken);
        return response.ToStore();
    }

    /// <summary>Reads the keys of a range in order, all from one state.</summary>
    /// <param name="from">The first key, included; empty for the first of all.</param>
    /// <param name="to">The end, excluded; empty for no end.</param>
    /// <param name="limit">The most keys to return, at least 1; all are held in memory. Fewer mean that the range has
    /// ended. <see cref="ScanPageAsync"/> also limits the bytes.</param>
    /// <param name="consistency">How fresh the answer must be; the store's default if omitted.</param>
    /// <param name="cancellationToken">Stops the wait, nothing else.</param>
    /// <returns>The keys with their values, in order of unsigned bytes.</returns>
    /// <exception cref="QuorumUnavailableException">No node could serve the read in time. Safe to retry.</exception>
    /// <exception cref="ArgumentException">A limit is broken.</exception>
    /// <exception cref="GroupNotFoundException">There is no such store.</exception>
    /// <exception cref="KeyValueStoreException">The keys take several calls, and their revision was compacted between
    /// them.</exception>
    public ValueTask<IReadOnlyList<KeyValueItem>> ScanAsync(
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to,
        int limit,
        ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        RoutedReads.ScanAsync(this, from, to, limit, consistency, cancellationToken);

    /// <summary>Reads one page of a range: at most <paramref name="limit"/> keys and 3 MiB, from one state.</summary>
    /// <param name="from">The first key, included; empty for the first of all. Pass
    /// <see cref="KeyValuePage.NextFrom"/> to continue a scan. Each page reads its own state.</param>
    /// <param name="to">The end, excluded; empty for no end.</param>
    /// <param name="limit">The most keys to return, at least 1.</param>
    /// <param name="consistency">How fresh the page must be; the store's default if omitted.</param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The page, which says whether the range continues.</returns>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
    /// <exception cref="ArgumentException">The limit is not positive.</exception>
    /// <exception cref="GroupNotFoundException">There is no such store.</exception>
    public async ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to,
        int limit,
        ReadConsistency consistency = default,
        CancellationToken cancellationToken = default) =>
        await _calls.ScanAsync(new() { From = from, To = to }, limit, consistency, onBehalfOf: "", cancellationToken)
            .ConfigureAwait(false);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        return _calls.ReadRangeAsync(query, consistency, onBehalfOf: "", cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken = default) =>
        _calls.ReadAsync(
            new ReadChangesMethod(_caller.Time), query.ToApi(Name), CallKind.Read, batch => batch, cancellationToken);

    /// <inheritdoc/>
    /// <remarks>The first batch has no changes and gives the starting position. From then on the watch resumes by
    /// itself on any node. It waits through an outage unless <see cref="ChangeQuery.RequireLeader"/> is set.</remarks>
    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken = default) =>
        _watcher.WatchAsync(query, cancellationToken);

    /// <summary>Sets a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="request">Makes retries exactly-once; see <see cref="OpenSessionAsync"/>.</param>
    /// <param name="cancellationToken">Ends the wait; the write may be executed nevertheless, and is then
    /// Indeterminate.</param>
    /// <returns>How it ended.</returns>
    public ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request = default,
            CancellationToken cancellationToken = default)
    {
        PutRequest message = new()
        {
            Group = Name,
            Key = ApiConversions.Copy(key),
            Value = ApiConversions.Copy(value),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement.ToApi(),
        };
        return WriteAsync(KeyValueMethods.Put, message, cancellationToken);
    }

    /// <summary>Removes a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="request">Makes retries exactly-once.</param>
    /// <param name="cancellationToken">As for <see cref="TryPutAsync"/>.</param>
    /// <returns>How it ended; committed also if the key was not there.</returns>
    public ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request = default, CancellationToken cancellationToken = default)
    {
        DeleteRequest message = new()
        {
            Group = Name,
            Key = ApiConversions.Copy(key),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement.ToApi(),
        };
        return WriteAsync(KeyValueMethods.Delete, message, cancellationToken);
    }

    /// <summary>Sets a key if it holds a certain value.</summary>
    /// <param name="key">The key.</param>
    /// <param name="expected">The value it must hold; null demands that the key is not there.</param>
    /// <param name="value">Its new value.</param>
    /// <param name="request">Makes retries exactly-once.</param>
    /// <param name="cancellationToken">As for <see cref="TryPutAsync"/>.</param>
    /// <returns>How it ended.</returns>
    public ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key,
        ReadOnlyMemory<byte>? expected,
        ReadOnlyMemory<byte> value,
        RequestId request = default,
        CancellationToken cancellationToken = default)
    {
        CompareAndSetRequest message = new()
        {
            Group = Name,
            Key = ApiConversions.Copy(key),
            Value = ApiConversions.Copy(value),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement.ToApi(),
        };
        if (OptionalValue.Of(expected) is { } demanded)
        {
            message.Expected = ApiConversions.Copy(demanded);
        }

        return WriteAsync(KeyValueMethods.CompareAndSet, message, cancellationToken);
    }

    /// <summary>Adds bytes at the end of a value; an absent key counts as empty.</summary>
    /// <param name="key">The key.</param>
    /// <param name="suffix">The bytes.</param>
    /// <param name="request">Makes retries exactly-once.</param>
    /// <param name="cancellationToken">As for <see cref="TryPutAsync"/>.</param>
    /// <returns>How it ended.</returns>
    public ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request = default,
            CancellationToken cancellationToken = default)
    {
        AppendRequest message = new()
        {
            Group = Name,
            Key = ApiConversions.Copy(key),
            Suffix = ApiConversions.Copy(suffix),
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement.ToApi(),
        };
        return WriteAsync(KeyValueMethods.Append, message, cancellationToken);
    }

    /// <summary>Executes a batch as one.</summary>
    /// <param name="batch">The operations and conditions.</param>
    /// <param name="request">Makes retries exactly-once.</param>
    /// <param name="cancellationToken">As for <see cref="TryPutAsync"/>.</param>
    /// <returns>How it ended, with what its operations saw.</returns>
    public ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        BatchRequest message = new()
        {
            Group = Name,
            Request = request.ToApi(),
            Acknowledgement = _acknowledgement.ToApi(),
            Operations = { batch },
            TrimResults = true,
        };
        return WriteAsync(KeyValueMethods.Batch, message, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        options = Effective(options);
        if (options.Session is { IsEmpty: false } || options.Durability == WriteDurability.All
            || options.Durability.Link is not null)
        {
            return _calls.CommitBatchAsync(batch, options, cancellationToken);
        }

        RemoteKeyValueStore store = options.Durability.Rule is { } rule ? WithAcknowledgement(rule) : this;
        return store.TryWriteAsync(batch, options.Request, cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return _calls.CommitAsync(transaction, Effective(options), cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return _calls.WriteAsync(
            KeyValueMethods.TentativeTxn, transaction.ToApi(Name, default),
            response => TentativeWrite.Parse(response.WriteId), cancellationToken);
    }

    /// <inheritdoc/>
    public ValueTask<TentativeOutcome> GetOutcomeAsync(
        TentativeWrite write, CancellationToken cancellationToken = default) => _calls.ReadAsync(
        KeyValueMethods.GetOutcome, new GetOutcomeRequest { Group = Name, WriteId = write.ToString() }, CallKind.Read,
        response => new TentativeOutcome((TentativeState)response.State, response.Header.Position), cancellationToken);

    /// <inheritdoc/>
    public async ValueTask CompactAsync(long revision, CancellationToken cancellationToken = default)
    {
        CompactRequest request = new() { Group = Name, Revision = revision };
        await _calls.WriteAsync(StoreMethods.Compact, request, r => r, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public async ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken = default)
    {
        HoldRequest request =
            new() { Group = Name, HoldId = holdId, Revision = revision, DurationMs = Durations.ToMs(duration) };
        await _calls.WriteAsync(StoreMethods.Hold, request, r => r, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken = default) =>
        _calls.GrantAsync(
            new GrantLeaseRequest { Group = Name, TtlMs = Durations.ToMs(ttl) },
            response => LeaseOf(response)!.Value, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken = default) =>
        _calls.WriteAsync(StoreMethods.KeepAlive, Lease(leaseId), LeaseOf, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken = default) =>
        _calls.WriteAsync(StoreMethods.RevokeLease, Lease(leaseId), r => r.Found, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken = default) =>
        _calls.ReadAsync(StoreMethods.GetLease, Lease(leaseId), CallKind.Read, LeaseOf, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(
        long afterId = 0, CancellationToken cancellationToken = default) =>
        _calls.ReadAsync(
            StoreMethods.ListLeases, new ListLeasesRequest { Group = Name, AfterId = afterId }, CallKind.Read,
            static IReadOnlyList<LeaseSummary> (ListLeasesResponse page) => [.. page.Leases.Select(SummaryOf)],
            cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IndexInfo> CreateIndexAsync(
        IndexDefinition index, CancellationToken cancellationToken = default) =>
        Indexes.CreateAsync(index, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<bool> DropIndexAsync(IndexDefinition index, CancellationToken cancellationToken = default) =>
        Indexes.DropAsync(index, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IndexListing> ListIndexesAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        Indexes.ListAsync(consistency, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        Indexes.ReadAsync(query, consistency, cancellationToken);

    /// <summary>
    /// Opens a client session, with whose request ids a write can be retried and is executed once (thesis §6.3).
    /// </summary>
    /// <param name="timeout">After how much log time without a write it expires: 1 s to 365 days, to the millisecond;
    /// null for the node's default.</param>
    /// <param name="cancellationToken">Stops the wait; a session that was opened nevertheless expires by
    /// itself.</param>
    /// <returns>The session.</returns>
    /// <exception cref="QuorumUnavailableException">No node could open it in time. Safe to retry.</exception>
    /// <exception cref="ArgumentException">The timeout is out of its bounds.</exception>
    public ValueTask<ClientSession> OpenSessionAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _caller.OpenSessionAsync(KeyValueMethods.OpenSession, Name, timeout, cancellationToken);

    /// <summary>Closes a client session: later writes with its request ids are Rejected(SessionExpired).</summary>
    /// <param name="session">The session.</param>
    /// <param name="cancellationToken">Ends the wait; the session may be closed nevertheless.</param>
    /// <returns>Whether this call closed it; false if it was gone already or nobody can say.</returns>
    /// <exception cref="QuorumUnavailableException">No node could say in time. Safe to retry.</exception>
    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default) =>
        _caller.CloseSessionAsync(KeyValueMethods.CloseSession, Name, session, cancellationToken);

    private async ValueTask<KeyValueWriteResult> WriteAsync<TRequest>(
        IRemoteMethod<TRequest, WriteResponse> method, TRequest message, CancellationToken cancellationToken)
    {
        RemoteResult<WriteResponse> result = await _caller
            .CallAsync(method, message, cancellationToken).ConfigureAwait(false);
        KeyValueWriteResult written = result.Response is { } response
            ? RemoteOutcomes.ToStore(response, (message as BatchRequest)?.Operations.Count ?? 0)
            : RemoteOutcomes.OfFailedWrite(result, Name, cancellationToken);
        return written with
        {
            Durability = new(_acknowledgement),
            Position = written.Position with { Revision = written.Revision + result.RevisionOffset },
        };
    }

    private static LeaseInfo? LeaseOf(LeaseResponse lease) => !lease.Found ? null
        : new LeaseInfo(lease.LeaseId, Durations.FromMs(lease.TtlMs), Durations.FromMs(lease.RemainingMs))
        {
            ExpiresAt = lease.ExpiresAtUnixMs is > 0 and long at ? DateTimeOffset.FromUnixTimeMilliseconds(at) : null,
        };

    private static LeaseSummary SummaryOf(ListedLease listed) =>
        new(LeaseOf(listed.Lease).GetValueOrDefault(), listed.KeyCount, listed.FirstKey.Memory);

    private LeaseRequest Lease(long id) => new() { Group = Name, LeaseId = id };

    private CommitOptions Effective(in CommitOptions options) =>
        options.Durability == default ? options with { Durability = new(_acknowledgement) } : options;
}
