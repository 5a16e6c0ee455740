using Replication.Kv.Machine;

namespace Replication.Patterns.Transfer;

/// <summary>Imports keys. Repeating it writes the same values again.</summary>
internal sealed class StoreImport : Import
{
    private const int MaxBatchKeys = 1000;
    private const int MaxWriters = 4;
    private static readonly TimeSpan SessionTimeout = TimeSpan.FromHours(1);

    private readonly IKeyValueStore _store;
    private readonly byte[] _prefix;
    private readonly SharedLeases _leases;
    private readonly byte[] _lastKey = new byte[KeyValueFormat.KeyBytesMax];
    private readonly DateTimeOffset _now = DateTimeOffset.UtcNow;
    private readonly Lock _gate = new();
    private readonly HashSet<string> _expiredKeys = [];
    private MergedKeys? _merged;
    private int _lastKeyBytes;
    private int _commonBytes;
    private StagedRecord _longestKey;
    private bool _mayRepeatKeys;
    private long _historyId;

    public StoreImport(IKeyValueStore store, ImportOptions options, PartitionedImport? whole = null)
        : base(options, MaxBatchKeys, whole)
    {
        ArgumentNullException.ThrowIfNull(store);
        options.RefusePartitionedLogOptions();
        if (options.SearchFrom is not null)
        {
            throw new ArgumentException("ImportOptions.SearchFrom applies only to a log.");
        }

        if (options is { KeyField: null, ValueField: not null })
        {
            throw new ArgumentException("For a store, ImportOptions.ValueField also needs ImportOptions.KeyField.");
        }

        (_store, _prefix, _leases) = (store, ValueFormats.Encode(options.KeyPrefix ?? ""), new(store));
    }

    public override void Add(
        long line, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, Expiry expiry = default,
        Dictionary<string, string>? headers = null)
    {
        if (key.IsEmpty || _prefix.Length + key.Length > _lastKey.Length)
        {
            throw new ImportFormatException(line, key.IsEmpty
                ? "The key is empty. Fill it in, or remove the record."
                : $"The key has {_prefix.Length + key.Length} bytes; the default limit is 4096. Shorten it.");
        }

        Records++;
        if (expiry.Deadline <= _now)
        {
            Skipped++;
        }

        key = _prefix.Length == 0 ? key : (byte[])[.. _prefix, .. key];
        if (key.Length > _longestKey.Label.Length)
        {
            _longestKey = new(line, default, key.ToArray(), default);
        }

        // Keys in ascending order, as in an export, need no search for duplicates.
        _mayRepeatKeys |= key.SequenceCompareTo(_lastKey.AsSpan(0, _lastKeyBytes)) <= 0;
        _commonBytes = Records == 1 ? key.Length : key.CommonPrefixLength(_lastKey.AsSpan(0, _commonBytes));
        key.CopyTo(_lastKey);
        _lastKeyBytes = key.Length;
        _leases.Add(expiry);
        Stage(line, expiry, key, value);
    }

    protected override ReportImport CreateReportImport() => new StoreReportImport([_store], Options);

    protected override async Task CheckAsync(CancellationToken cancellationToken)
    {
        IEnumerable<StagedRecord> records = ReadBatches(0, 1, cancellationToken).SelectMany(batch => batch);
        ImportFormatException? duplicate = _mayRepeatKeys ? DuplicateKeys.Find(records) : null;
        if (duplicate is not null && !Options.AllowDuplicates)
        {
            throw duplicate;
        }

        _mayRepeatKeys = duplicate is not null;
        if (_mayRepeatKeys && Skipped > 0)
        {
            // The last record of a key decides, so if it has expired, the earlier ones are skipped too.
            foreach (StagedRecord record in records)
            {
                string key = Convert.ToBase64String(record.Label.Span);
                _ = record.Expiry.Deadline <= _now ? _expiredKeys.Add(key) : _expiredKeys.Remove(key);
            }

            Skipped = records.LongCount(IsExpired);
        }

        await ProbeAsync(_longestKey, cancellationToken).ConfigureAwait(false);
        await ProbeAsync(Largest, cancellationToken).ConfigureAwait(false);
        IndexedPrefixes indexed = await RetryAsync(
            () => IndexedPrefixes.ReadAsync(_store, cancellationToken), cancellationToken).ConfigureAwait(false);
        foreach (StagedRecord record in indexed.IsEmpty ? [] : records.Where(each => !IsExpired(each)))
        {
            if (indexed.FindRefusal(record.Label.Span, record.Value.Span) is (_, string problem))
            {
                throw new ImportFormatException(record.Line, $"{problem} Correct or remove the record.");
            }
        }

        MergedKeys merged = new(_store);
        _merged = await merged.MayExistAsync(_lastKey.AsMemory(0, _commonBytes), cancellationToken)
            .ConfigureAwait(false) ? merged : null;
        foreach (List<StagedRecord> batch in _merged is null ? [] : ReadBatches(0, 1, cancellationToken))
        {
            await DivideAsync(batch, cancellationToken).ConfigureAwait(false);
        }
    }

    protected override Task WriteAsync(CancellationToken cancellationToken)
    {
        // Concurrent batches commit in any order, which matters only if they share a key.
        int writers = _mayRepeatKeys ? 1 : Math.Min(MaxWriters, BatchCount);
        ParallelOptions parallel = new() { MaxDegreeOfParallelism = writers, CancellationToken = cancellationToken };
        return Parallel.ForAsync(0, writers, parallel, async (writer, stop) =>
        {
            // Without request ids, the first attempt of a retried batch could arrive late and undo newer writes.
            ClientSession session = await RetryAsync(() => _store.OpenSessionAsync(SessionTimeout, stop).AsTask(), stop)
                .ConfigureAwait(false);
            foreach (List<StagedRecord> batch in ReadBatches(writer, writers, stop))
            {
                foreach ((var part, bool areCounters) in await DivideAsync(batch, stop).ConfigureAwait(false))
                {
                    await (areCounters ? SetCountersAsync(part, session, stop) : WriteAsync([.. part], session, stop))
                        .ConfigureAwait(false);
                }
            }

            await _store.CloseSessionAsync(session, stop).ConfigureAwait(false);
        });
    }

    private async Task<List<(StagedRecord[] Records, bool AreCounters)>> DivideAsync(
        List<StagedRecord> batch, CancellationToken stop)
    {
        batch.RemoveAll(IsExpired);
        return batch is [] ? []
            : _merged is null ? [([.. batch], false)]
            : await _merged.DivideAsync(batch, stop).ConfigureAwait(false);
    }

    // A merged counter takes only increments. Adding the difference to its value makes a repeated import harmless.
    private async Task SetCountersAsync(StagedRecord[] sorted, ClientSession session, CancellationToken stop)
    {
        StagedRecord[] last = [.. sorted.Where(
            (record, at) => at == sorted.Length - 1 || !record.Label.Span.SequenceEqual(sorted[at + 1].Label.Span))];
        TransactionResult found = await AddAsync((_, _) => 0, default).ConfigureAwait(false);
        Confirm(0, found.Position.HistoryId);
        RequestId request = session.Next();
        TransactionResult done = await AddAsync(
            (record, at) => unchecked(MergedKeys.NumberOf(record)!.Value - found.Results[at].Number), request)
            .ConfigureAwait(false);
        session.Complete(request);
        Confirm(sorted.Length, done.Position.HistoryId);

        Task<TransactionResult> AddAsync(Func<StagedRecord, int, long> amountOf, RequestId id)
        {
            KeyValueTransaction transaction = new KeyValueTransaction()
                .Then([.. last.Select((record, at) => TxnOperation.Increment(record.Label, amountOf(record, at)))]);
            return RetryAsync(
                async () => (await _store.TryCommitAsync(transaction, new() { Request = id }, stop)
                    .ConfigureAwait(false)).EnsureCommitted(),
                stop);
        }
    }

    private bool IsExpired(StagedRecord record) => record.Expiry.Deadline <= _now
        || (_expiredKeys.Count > 0 && _expiredKeys.Contains(Convert.ToBase64String(record.Label.Span)));

    // Only the nodes know their size limits. They check them even for a write whose condition cannot hold.
    private async Task ProbeAsync(StagedRecord record, CancellationToken cancellationToken)
    {
        KeyValueBatch probe =
            new KeyValueBatch().RequireVersion(record.Label, new(long.MaxValue)).Put(record.Label, record.Value);
        try
        {
            await RetryAsync(SendAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (ArgumentException error) when (IsAboutSize(error))
        {
            throw TooLarge(record.Line, error);
        }
        catch (ReplicationException error)
            when (error is AccessDeniedException or KeyValueStoreException { Error: StoreError.NotMergeable })
        {
            // A policy or an active-active link may forbid the condition, and still allow the puts.
        }

        async Task<KeyValueWriteResult> SendAsync()
        {
            var result = await _store.TryWriteAsync(probe, default, cancellationToken).ConfigureAwait(false);
            return result.Outcome == WriteOutcome.ConditionFailed ? result : result.EnsureCommitted();
        }
    }

    // An unknown store or link is an ArgumentException too.
    public static bool IsAboutSize(Exception error) =>
        error is KeyValueStoreException { Error: StoreError.TransactionTooLarge }
        || (error is ArgumentException && (error.Message.Contains("BytesMax", StringComparison.Ordinal)
            || error.Message.Contains(nameof(KeyValueLimits.BatchOperationsMax), StringComparison.Ordinal)));

    public static bool IsRefusedByIndex(Exception error) =>
        error is KeyValueStoreException { Error: StoreError.UniqueViolation or StoreError.IndexValueTooLarge };

    private async Task WriteAsync(List<StagedRecord> records, ClientSession session, CancellationToken stop)
    {
        long[] leases = await _leases.GrantAsync(records, stop).ConfigureAwait(false);
        RequestId request = session.Next();
        StorePosition? position = null;
        try
        {
            position = await RetryAsync(() => PutAsync(records, leases, request, stop), stop).ConfigureAwait(false);
        }
        catch (Exception error) when (records.Count > 1 && (IsAboutSize(error) || IsRefusedByIndex(error)
            || error is KeyValueStoreException { Error: StoreError.LeaseNotFound }))
        {
            // The nodes have lower limits for batches than the default, or one record is at fault and must be found.
        }
        catch (KeyValueStoreException error) when (error.Error == StoreError.LeaseNotFound && leases is [not 0])
        {
            _leases.Forget(records[0].Expiry);
        }
        catch (KeyValueStoreException error) when (IsRefusedByIndex(error))
        {
            string key = ImportFormatException.Quote(records[0].Label.Span);
            throw new KeyValueStoreException(error.Error, $"Line {records[0].Line}, key {key}: {error.Message}")
            {
                IndexName = error.IndexName,
            };
        }

        session.Complete(request);
        if (position is { HistoryId: long historyId })
        {
            Confirm(records.Count, historyId);
            return;
        }

        foreach (StagedRecord[] half in records.Chunk((records.Count + 1) / 2))
        {
            await WriteAsync([.. half], session, stop).ConfigureAwait(false);
        }
    }

    private async Task<StorePosition> PutAsync(
        List<StagedRecord> records, long[] leases, RequestId request, CancellationToken stop)
    {
        if (records.TrueForAll(record => record.Expiry.IsNever))
        {
            KeyValueBatch batch = new(records.Count);
            records.ForEach(record => batch.Put(record.Label, record.Value));
            return (await _store.TryWriteAsync(batch, request, stop).ConfigureAwait(false)).EnsureCommitted().Position;
        }

        KeyValueTransaction transaction = new();
        foreach ((StagedRecord record, long lease) in records.Zip(leases))
        {
            transaction.Then(record.Expiry.Deadline is { } deadline
                ? TxnOperation.PutUntil(record.Label, record.Value, deadline)
                : TxnOperation.Put(record.Label, record.Value, lease == 0 ? record.Expiry.Ttl : null, lease));
        }

        return (await _store.TryCommitAsync(transaction, new() { Request = request }, stop).ConfigureAwait(false))
            .EnsureCommitted().Position;
    }

    private void Confirm(int keys, long historyId)
    {
        lock (_gate)
        {
            _historyId = _historyId == 0 ? historyId : _historyId;
            if (historyId != 0 && historyId != _historyId)
            {
                throw HistoryChanged(_store.Name);
            }

            Imported += keys;
            Options.Progress?.Report(Result);
        }
    }
}
