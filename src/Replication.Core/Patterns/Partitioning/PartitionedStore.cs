using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Patterns.Partitioning;

namespace Replication;

/// <summary>A key-value store whose keys are spread over partitions by <see cref="PartitionKey"/>. Thread-safe.
/// </summary>
/// <remarks>Each partition has its own leader, revisions and leases. There is no order, snapshot or transaction across
/// partitions. A call fails if a partition that it needs is unavailable.</remarks>
public sealed class PartitionedStore
{
    private readonly StoreSession[] _sessions;

    internal PartitionedStore(string name, IReadOnlyList<IKeyValueStore> partitions, StoreSession[]? sessions = null) =>
        (Name, Partitions, _sessions) = (name, partitions, sessions ?? []);

    /// <summary>Gets the name of the store.</summary>
    public string Name { get; }

    /// <summary>Gets the partitions. Each is a full store that refuses the keys of the others.</summary>
    public IReadOnlyList<IKeyValueStore> Partitions { get; }

    /// <summary>Gets whether this is a store without partitions, as a helper sees it.</summary>
    internal bool IsOrdinary => Partitions[0].Name == Name;

    /// <summary>Gets the partition of a key, from 0.</summary>
    public int PartitionOf(StoreBytes key) => KeyOwnership.PartitionOf(key.Memory.Span, Partitions.Count);

    /// <summary>Gets the partition that has a key, a tag or the lock of a name.</summary>
    public IKeyValueStore PartitionFor(StoreBytes key) => Partitions[PartitionOf(key)];

    /// <summary>Gets the partition that granted a lease.</summary>
    public IKeyValueStore PartitionForLease(long leaseId) =>
        Partitions[KeyOwnership.PartitionOfLease(leaseId, Partitions.Count)];

    /// <summary>Gets a view with a default read level, which each partition meets separately.</summary>
    /// <exception cref="ArgumentException">The level names a revision.</exception>
    public PartitionedStore WithConsistency(ReadConsistency consistency)
    {
        _ = PartitionsOf(KeyRange.All, consistency);
        return new(Name, [.. Partitions.Select(partition => partition.WithConsistency(consistency))], _sessions);
    }

    /// <summary>Gets a view with a default durability level.</summary>
    public PartitionedStore WithDurability(WriteDurability durability) =>
        new(Name, [.. Partitions.Select(partition => partition.WithDurability(durability))], _sessions);

    /// <summary>Gets a view that reads its own writes and never goes back in time, in each partition.</summary>
    /// <param name="token">The token of an earlier session, or the position of a watch; null for a new session.</param>
    /// <exception cref="KeyValueStoreException">TokenForeign: the token belongs to another store.</exception>
    public PartitionedStore WithSession(PartitionedPosition? token = null)
    {
        token?.RequireOwner(Name, Partitions.Count, isLog: false);
        StoreSession[] sessions =
        [
            .. Partitions.Select((partition, index) => new StoreSession(SessionToken.At(
                (token?.PositionOf(index) ?? default) with { StoreId = GroupId.FromName(partition.Name).Value }))),
        ];
        return new(Name, [.. Partitions.Zip(sessions, KeyValueViewExtensions.WithSession)], sessions);
    }

    /// <summary>Gets what this view's session has written and seen, for <see cref="WithSession"/> elsewhere.</summary>
    /// <exception cref="InvalidOperationException">This view has no session.</exception>
    public PartitionedPosition GetSessionToken()
    {
        if (_sessions.Length == 0)
        {
            throw new InvalidOperationException(
                $"This view of store '{Name}' has no session. Use the view that WithSession returns.");
        }

        var token = PartitionedPosition.OfStore(Name, Partitions.Count);
        foreach ((int index, StoreSession session) in _sessions.Index())
        {
            // A session that outlives its store has several positions. The new store has the highest epoch.
            token = token.With(index, session.Token.Positions.ToArray().DefaultIfEmpty().MaxBy(each => each.Epoch));
        }

        return token;
    }

    /// <inheritdoc cref="IKeyValueReader.GetAsync"/>
    public ValueTask<KeyValueReadResult> GetAsync(
        StoreBytes key, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        PartitionFor(key).GetAsync(key.Memory, consistency, cancellationToken);

    /// <summary>Sets a key.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        TryPutAsync(key, value, cancellationToken).OrThrow();

    /// <summary>Like <see cref="PutAsync"/>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<KeyValueWriteResult> TryPutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default) =>
        PartitionFor(key).TryPutAsync(key, value, default, cancellationToken);

    /// <summary>Removes a key. The write commits even if the key is absent.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> DeleteAsync(
        ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default) =>
        TryDeleteAsync(key, cancellationToken).OrThrow();

    /// <summary>Like <see cref="DeleteAsync"/>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<KeyValueWriteResult> TryDeleteAsync(
        ReadOnlyMemory<byte> key, CancellationToken cancellationToken = default) =>
        PartitionFor(key).TryDeleteAsync(key, default, cancellationToken);

    /// <summary>Sets a key if it holds <paramref name="expected"/>, and otherwise returns ConditionFailed. Null or
    /// default memory means that the key must be absent, and an empty array means an empty value.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> CompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken = default) =>
        TryCompareAndSetAsync(key, expected, value, cancellationToken).OrThrowUnlessConditionFailed();

    /// <summary>Like <see cref="CompareAndSetAsync"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<KeyValueWriteResult> TryCompareAndSetAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte>? expected, ReadOnlyMemory<byte> value,
        CancellationToken cancellationToken = default) =>
        PartitionFor(key).TryCompareAndSetAsync(key, expected, value, default, cancellationToken);

    /// <summary>Adds bytes to the end of a value. An absent key counts as empty.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> AppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, CancellationToken cancellationToken = default) =>
        TryAppendAsync(key, suffix, cancellationToken).OrThrow();

    /// <summary>Like <see cref="AppendAsync"/>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<KeyValueWriteResult> TryAppendAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, CancellationToken cancellationToken = default) =>
        PartitionFor(key).TryAppendAsync(key, suffix, default, cancellationToken);

    /// <summary>Executes a batch atomically in the partition of its keys.</summary>
    /// <exception cref="ArgumentException">It spans partitions. Nothing was sent.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<KeyValueWriteResult> CommitBatchAsync(
        KeyValueBatch batch, CommitOptions options = default, CancellationToken cancellationToken = default) =>
        TryCommitBatchAsync(batch, options, cancellationToken).OrThrowUnlessConditionFailed();

    /// <summary>Like <see cref="CommitBatchAsync"/>,
    /// but returns a rejected or unknown outcome.</summary>
    public ValueTask<KeyValueWriteResult> TryCommitBatchAsync(
        KeyValueBatch batch, CommitOptions options = default, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(batch);
        return Only("batch", batch.Operations.Select(operation => PartitionOf(operation.Key)))
            .TryCommitBatchAsync(batch, options, cancellationToken);
    }

    /// <summary>Executes a transaction in the partition of its keys. A range must lie within one tag.</summary>
    /// <exception cref="ArgumentException">It spans partitions. Nothing was sent.</exception>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    public ValueTask<TransactionResult> CommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        TryCommitAsync(transaction, options, cancellationToken).OrThrow();

    /// <summary>Like <see cref="CommitAsync"/>, but returns a rejected or unknown outcome.</summary>
    public ValueTask<TransactionResult> TryCommitAsync(
        KeyValueTransaction transaction, CommitOptions options = default,
        CancellationToken cancellationToken = default) =>
        PartitionForTransaction(transaction).TryCommitAsync(transaction, options, cancellationToken);

    /// <summary>Lists a range in key order. Each partition is read at one revision of its own.</summary>
    /// <param name="query">The range. Its limit caps the page size; two pages per partition may be in memory.</param>
    /// <param name="consistency">The level, which each partition meets separately.</param>
    /// <param name="cancellationToken">Cancels the scan.</param>
    /// <exception cref="QuorumUnavailableException">A partition cannot meet the level now.</exception>
    public IAsyncEnumerable<KeyValueItem> EnumerateAsync(
        RangeQuery query, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        ScanAsync(query, consistency, null, cancellationToken).Select(cursor => cursor.Current);

    /// <summary>Lists a range in key order as it was at a position. A watch after it continues without a gap.</summary>
    /// <exception cref="KeyValueStoreException">The position was compacted or lost, or is of another store.</exception>
    public async IAsyncEnumerable<KeyValueItem> EnumerateAtAsync(
        RangeQuery query, PartitionedPosition position,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        ArgumentNullException.ThrowIfNull(position);
        await new PartitionWatch(this, new(query.Range)).CheckAsync(position, cancellationToken).ConfigureAwait(false);
        await foreach (var cursor in ScanAsync(query, default, position, cancellationToken).ConfigureAwait(false))
        {
            yield return cursor.Current;
        }
    }

    /// <summary>Adds up the partitions' numbers of keys in a range.</summary>
    /// <exception cref="QuorumUnavailableException">A partition cannot meet the level now.</exception>
    public async Task<long> CountAsync(
        KeyRange range, ReadConsistency consistency = default, CancellationToken cancellationToken = default) =>
        (await PartitionCalls.EachAsync<int, long>(
            PartitionsOf(range, consistency),
            (index, stop) => new(Partitions[index].CountAsync(range, consistency, stop)), cancellationToken)
            .ConfigureAwait(false)).Sum();

    /// <summary>Gets a position for a range that includes every write acknowledged before this call.</summary>
    public Task<PartitionedPosition> GetPositionAsync(
        KeyRange range = default, CancellationToken cancellationToken = default) =>
        new PartitionWatch(this, new(range)).ReadEndAsync(cancellationToken);

    /// <summary>Streams changes without gaps or duplicates, in order within each partition, until canceled.</summary>
    /// <remarks>The first batch has no changes and gives the starting position.</remarks>
    /// <param name="range">The keys.</param>
    /// <param name="after">The position of the last batch that was handled; null to start now.</param>
    /// <param name="includePrevious">Whether changes include the previous value.</param>
    /// <param name="cancellationToken">Ends the watch.</param>
    /// <exception cref="QuorumUnavailableException">A partition is down. Resume after the last position.</exception>
    /// <exception cref="KeyValueStoreException">The position was compacted or lost, or is of another store.</exception>
    public IAsyncEnumerable<PartitionedChangeBatch> WatchAsync(
        KeyRange range, PartitionedPosition? after = null, bool includePrevious = false,
        CancellationToken cancellationToken = default) =>
        new PartitionWatch(this, new(range) { IncludePrevious = includePrevious }).RunAsync(after, cancellationToken);

    /// <summary>Presents an ordinary store as a single partition.</summary>
    internal static PartitionedStore Of(IKeyValueStore store)
    {
        ArgumentNullException.ThrowIfNull(store);
        return new(store.Name, [store]);
    }

    internal static async Task<PartitionedStore> OpenAsync(
        string name, Task<int?> count, Func<string, IKeyValueStore> open) =>
        new(name, await PartitionCalls.OpenAsync(name, count, open).ConfigureAwait(false));

    /// <summary>Lists the partitions that can have keys of a range, and checks that a level fits them all.</summary>
    internal int[] PartitionsOf(KeyRange range, ReadConsistency consistency = default)
    {
        if (KeyOwnership.PartitionOf(range, Partitions.Count) is int only)
        {
            return [only];
        }

        return consistency.Chain().Any(level => level.Revision > 0)
            ? throw new ArgumentException(
                $"Each partition of store '{Name}' has its own revisions. To read at a revision, choose one partition.")
            : PartitionCalls.All(Partitions.Count);
    }

    internal IKeyValueStore PartitionForTransaction(KeyValueTransaction transaction)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        return Only("transaction", transaction.Operations
            .SelectMany(each => each.Query is { } query ? PartitionsOf(query.Range) : [PartitionOf(each.Key)])
            .Concat(transaction.Conditions.Select(condition => PartitionOf(condition.Key))));
    }

    internal IAsyncEnumerable<PartitionScan.Cursor> ScanAsync(
        RangeQuery query, ReadConsistency consistency, PartitionedPosition? at, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(query);
        query.Validate();
        if (query.CountOnly)
        {
            throw new ArgumentException("A count-only query has no keys to enumerate. Use CountAsync.", nameof(query));
        }

        PartitionScan scan = new(this, PartitionsOf(query.Range, consistency), query, precedesWatch: at is not null);
        return scan.MergeAsync(index => scan.ReadPagesAsync(index, LevelOf(index)), cancellationToken);

        ReadConsistency LevelOf(int index) =>
            at?.PositionOf(index) is { } own ? ReadConsistency.Snapshot(own.Revision, own.HistoryId) : consistency;
    }

    // An empty write goes to partition 0, which refuses it as any store does.
    private IKeyValueStore Only(string write, IEnumerable<int> partitions)
    {
        int[] found = [.. partitions.Distinct().Take(2)];
        return found.Length < 2 ? Partitions[found.FirstOrDefault()] : throw new ArgumentException(
            $"The {write} spans partitions {found[0]} and {found[1]} of store '{Name}', so it cannot be atomic. Give "
            + "its keys and prefixes the same {tag}, as in '{order-7}/total', or split it.");
    }
}
