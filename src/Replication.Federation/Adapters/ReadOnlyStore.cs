using Replication.Kv;
using Replication.Sessions;

namespace Replication.Federation.Adapters;

/// <summary>Presents gets and scans to code that takes a whole store.</summary>
internal abstract class ReadOnlyStore(string name) : IKeyValueStore
{
    public string Name => name;

    public abstract ValueTask<KeyValueReadResult> GetAsync(
        ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken);

    public abstract ValueTask<KeyValuePage> ReadRangeAsync(
        RangeQuery query, ReadConsistency consistency, CancellationToken cancellationToken);

    public ValueTask<KeyValuePage> ScanPageAsync(
        ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, int limit, ReadConsistency consistency,
        CancellationToken cancellationToken) =>
        ReadRangeAsync(new(new KeyRange(from, to)) { Limit = limit }, consistency, cancellationToken);

    public ValueTask<ChangeBatch> ReadChangesAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public IAsyncEnumerable<ChangeBatch> WatchAsync(ChangeQuery query, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask HoldHistoryAsync(
        long holdId, long revision, TimeSpan duration, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, RequestId request, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, RequestId request, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value, RequestId request,
        CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, RequestId request,
        CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryWriteAsync(
        KeyValueBatch batch, RequestId request, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<TentativeWrite> WriteTentativeAsync(
        KeyValueTransaction transaction, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<TentativeOutcome> GetOutcomeAsync(TentativeWrite write, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask CompactAsync(long revision, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<LeaseInfo> GrantLeaseAsync(TimeSpan ttl, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<LeaseInfo?> KeepAliveAsync(long leaseId, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<bool> RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<LeaseInfo?> GetLeaseAsync(long leaseId, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<IReadOnlyList<LeaseSummary>> ListLeasesAsync(long afterId, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<bool> DropIndexAsync(IndexDefinition index, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<IndexListing> ListIndexesAsync(ReadConsistency consistency, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<IndexInfo> CreateIndexAsync(IndexDefinition index, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<KeyValuePage> ReadIndexAsync(
        IndexQuery query, ReadConsistency consistency, CancellationToken cancellationToken) => throw ReadOnly();

    public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
        throw ReadOnly();

    public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
        throw ReadOnly();

    private static NotSupportedException ReadOnly() =>
        new("A federation serves only gets and scans. Write, watch and use indexes at the owner of the data.");
}
