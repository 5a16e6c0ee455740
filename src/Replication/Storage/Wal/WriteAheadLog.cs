using Replication.Hosting;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Payloads;
using Replication.Storage.Records;

namespace Replication.Storage.Wal;

/// <summary>The write-ahead log shared by all groups of a host, over a record log.</summary>
/// <remarks>
/// <see cref="Append"/> and <see cref="Flush"/> belong to one owner, the log's writer: it appends every batch that
/// waits and flushes
/// once; while a flush runs the next batches gather. <see cref="Read"/> is callable from any thread for records whose
/// batch completed.
/// The first error faults the log for good: every batch, pending or later, completes with it.
/// </remarks>
internal sealed class WriteAheadLog : IDisposable
{
    /// <summary>The log is cleaned when it spans more than so many times the bytes that the groups need, and more than
    /// <see cref="SegmentsMax"/>.</summary>
    /// <remarks>The older half then goes. What is copied was written half of a span ago or earlier, which is twice the
    /// needed bytes: at most half of what is appended are copies.</remarks>
    public const int SpanPerNeed = 4;

    /// <summary>So many segments the log may span however little is needed.</summary>
    public const int SegmentsMax = 8;

    private readonly IRecordLog _log;
    private readonly RecordGeometry _geometry;
    private readonly SortedDictionary<long, WalGroup> _groups;
    private readonly Queue<WalBatch> _pending = new();
    private readonly PayloadFolder _payloads;

    // The last pending batches, from the first with a large entry on. Their records follow the sync of its values.
    private readonly List<WalBatch> _deferred = [];
    private WalGroup? _lastGroup;
    private long _lastGroupId;
    private long _neededBytes;
    private bool _compacted;

    // How many of the pending batches belong to flushes that were begun.
    private int _flushing;

    private WriteAheadLog(
        IRecordLog log, IFileSystem files, RecordLogOptions options, RecordLogReport report, WalReplay replay)
    {
        _payloads = new PayloadFolder(files, options);
        Repair = new WalRepair(log, files, options, _payloads);
        Purge = new WalPurge(log, files, options, _payloads);
        _payloads.Lost = file => Repair.Report(file.LastAddress, file.Name);
        _payloads.Recover(replay.Split);
        _payloads.DeleteOrphans();
        _log = log;
        _geometry = new RecordGeometry(options);
        _groups = replay.Groups;
        Recovered = replay.Recovered;
        Report = report;
        if (_groups.Count == 0 && PlainBelow > 0)
        {
            // No group will release them.
            log.TruncatePrefix(PlainBelow);
        }
    }

    /// <summary>Gets the groups found at opening.</summary>
    public IReadOnlyDictionary<GroupId, RecoveredGroup> Recovered { get; }

    /// <summary>Gets what the opening found, and what it cut.</summary>
    public RecordLogReport Report { get; }

    public WalRepair Repair { get; }

    public WalPurge Purge { get; }

    /// <summary>Gets whether something was appended that no flush has covered.</summary>
    public bool NeedsFlush => _pending.Count > _flushing;

    /// <summary>Gets whether the next flush may be one of <see cref="BeginFlush"/>: it gives no segments up.</summary>
    public bool CanBeginFlush => !_compacted && !Repair.NeedsFlush && !Purge.IsDue;

    /// <summary>Gets the error that stopped the log; null while it is well.</summary>
    public Exception? Fault { get; private set; }

    /// <summary>Gets the address of the first record.</summary>
    public long BeginAddress => _log.BeginAddress;

    /// <summary>Gets the address of the next record.</summary>
    public long TailAddress => _log.TailAddress;

    /// <summary>Gets the address below which everything is durable.</summary>
    public long DurableAddress => _log.DurableAddress;

    /// <summary>Gets how many bytes of disk the log spans, from its first record to the last durable one. Callable from
    /// any thread.</summary>
    public long RetainedBytes => _log.DurableAddress - _log.BeginAddress;

    /// <summary>Gets the address of the first segment that stays if the log is cleaned: what is needed of the records
    /// before is to be copied. 0 if the log is short enough. Callable from any thread.</summary>
    public long CleanBelow => Math.Max(CleanBelowBeyond(SegmentsMax), Math.Max(PlainBelow, MustCleanBelow));

    private long MustCleanBelow => Math.Max(Repair.CleanBelow, Purge.CleanBelow);

    // An encrypted log cleans its plain segments, however short it is.
    private long PlainBelow => _log is EncryptedRecordLog log && log.BeginAddress < log.PlainBelow ? log.PlainBelow : 0;

    /// <summary>Gets <see cref="CleanBelow"/> for a full disk, where even one unneeded segment is worth
    /// freeing.</summary>
    /// <param name="copyBytesMax">The most bytes that may be copied for it.</param>
    public long CleanBelowWhenFull(long copyBytesMax) =>
        Volatile.Read(ref _neededBytes) <= copyBytesMax
            ? Math.Max(CleanBelowBeyond(segments: 2), MustCleanBelow)
            : 0;

    /// <summary>Opens the log and reads what it holds.</summary>
    /// <param name="factory">The record logs.</param>
    /// <param name="files">The data directory.</param>
    /// <param name="options">Where the log is.</param>
    /// <param name="removed">Groups whose records count for nothing.</param>
    public static WriteAheadLog Open(
        IRecordLogFactory factory, IFileSystem files, RecordLogOptions options, IReadOnlySet<GroupId>? removed = null)
    {
        var replay = new WalReplay(options, removed);
        IRecordLog log = EncryptedRecordLog.Open(factory, files, options, replay, out RecordLogReport report);
        try
        {
            replay.Finish();
            return new WriteAheadLog(log, files, options, report, replay);
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    /// <summary>Takes note that the groups need more bytes of the log than before, or fewer. Callable from any
    /// thread.</summary>
    /// <param name="change">How many more.</param>
    public void NeedMore(long change) => Interlocked.Add(ref _neededBytes, change);

    /// <summary>
    /// Appends a batch; it completes within a later <see cref="Flush"/>, or at once if the log has failed.
    /// </summary>
    public void Append(WalBatch batch)
    {
        _pending.Enqueue(batch);
        Purge.IsDue |= batch.EndsSegment;
        if (Fault is null && _deferred.Count + batch.Large.Count > 0)
        {
            _deferred.Add(batch);
        }
        else if (Fault is null)
        {
            try
            {
                AppendRecords(batch);
            }
            catch (Exception exception)
            {
                Fault = exception;
            }
        }

        if (Fault is not null)
        {
            CompletePending();
        }
    }

    /// <summary>Makes the large values of the appended batches durable, and then appends the records that waited for
    /// that. A flush does it too.</summary>
    public void WritePayloads()
    {
        if (_deferred.Count == 0)
        {
            return;
        }

        try
        {
            _payloads.Write(_deferred.SelectMany(batch => batch.Large).Select(large => large.Entry));
            _deferred.ForEach(AppendRecords);
            _deferred.Clear();
        }
        catch (Exception exception)
        {
            Fail(exception);
        }
    }

    /// <summary>
    /// Makes all appended batches durable and completes them, in order. On a disk error completes them with the error
    /// and faults.
    /// </summary>
    public void Flush()
    {
        WritePayloads();
        if (Fault is null)
        {
            try
            {
                _compacted |= Repair.BeforeFlush() | Purge.BeforeFlush();
                bool releases = _compacted;
                long begin = _compacted ? CarryForward() : 0;
                _compacted = false;
                _log.Flush();
                if (releases)
                {
                    // Before the segments, because the last plain segment stands for all plain text.
                    _payloads.Release(group => _groups.GetValueOrDefault(group.Value)?.FirstNeeded ?? long.MaxValue);
                }

                if (begin > 0)
                {
                    _log.TruncatePrefix(begin);
                }

                Repair.AfterFlush();
                Purge.AfterFlush();
            }
            catch (Exception exception)
            {
                Fault = exception;
            }
        }

        CompletePending();
    }

    /// <summary>Begins a flush as <see cref="IRecordLog.BeginFlush"/> does, if <see cref="CanBeginFlush"/>.</summary>
    /// <returns>Work whose completion completes its batches; null if the log has failed, which its batches are
    /// told.</returns>
    public IBackgroundWork? BeginFlush()
    {
        WritePayloads();
        if (Fault is not null)
        {
            CompletePending();
            return null;
        }

        try
        {
            BegunFlush flush = new(this, _log.BeginFlush(), _pending.Count - _flushing);
            _flushing = _pending.Count;
            return flush;
        }
        catch (Exception exception)
        {
            Fail(exception);
            return null;
        }
    }

    /// <summary>Faults the log, and completes all batches with the first error.</summary>
    public void Fail(Exception error)
    {
        Fault ??= error;
        CompletePending();
    }

    /// <summary>
    /// Makes the durable-until hint durable; to be called when nothing was appended for <see
    /// cref="RecordLogOptions.HintInterval"/>.
    /// </summary>
    /// <remarks>On a disk error the log faults; nothing waits on it.</remarks>
    public void WriteHint()
    {
        if (Fault is null)
        {
            try
            {
                _log.WriteHint();
            }
            catch (Exception exception)
            {
                Fault = exception;
            }
        }
    }

    /// <summary>Reads an entry back.</summary>
    /// <exception cref="StorageCorruptedException">What is there is not what was written.</exception>
    public LogEntry Read(RecordLocation location)
    {
        byte[] record = new byte[location.Length];
        SplitPayload? split = null;
        try
        {
            _log.Read(location.Address, record);
            WalOperation operation = WalRecord.Read(record);
            if (operation.Kind is not (WalOperationKind.Entry or WalOperationKind.Copy))
            {
                throw new ArgumentException(
                    $"The record at address {location.Address} is a {operation.Kind}, not an entry.", nameof(location));
            }

            ReadOnlyMemory<byte> body = record.AsMemory(WalRecord.EntryHeadBytes);
            split = operation.IsSplit ? SplitPayload.Decode(operation.Group, body.Span) : null;
            return operation.Entry with { Payload = split is null ? body : _payloads.Join(split) };
        }
        catch (Exception error) when (FileErrors.IsDamage(error) && Fault is null)
        {
            Repair.Report(location.Address, split?.File);
            throw;
        }
    }

    public void Dispose()
    {
        Fail(new ObjectDisposedException(nameof(WriteAheadLog)));
        _log.Dispose();
    }

    private void AppendRecords(WalBatch batch)
    {
        batch.Locations.EnsureCapacity(batch.Span.Length);
        int next = 0;
        foreach (ref readonly WalOperation operation in batch.Span)
        {
            bool isLarge = next < batch.Large.Count && batch.Large[next].At == batch.Locations.Count;
            LargeEntry? large = isLarge ? batch.Large[next++].Entry : null;
            if (large?.File is not { } file)
            {
                batch.Locations.Add(AppendOperation(operation));
                continue;
            }

            ReadOnlyMemory<byte> split = SplitPayload.Encode(file.Name, large.Values, operation.Body.Span);
            batch.Locations.Add(
                AppendOperation(operation with { IsSplit = true, Entry = operation.Entry with { Payload = split } }));
            PooledBuffer.Release(split);
            file.LastAddress = batch.Locations[^1].Address;
        }
    }

    private RecordLocation AppendOperation(in WalOperation operation)
    {
        if (operation.Kind == WalOperationKind.Forget)
        {
            _groups.Remove(operation.Group.Value);
            _lastGroup = null;
            _compacted = true;
            return default;
        }

        Span<byte> head = stackalloc byte[WalRecord.HeadBytesMax];
        RecordLocation location = default;
        if (operation.Kind != WalOperationKind.Release)
        {
            head = head[..WalRecord.WriteHead(operation, head)];
            location = new RecordLocation(
                _log.Append(head, operation.Body.Span), head.Length + operation.Body.Length);
        }

        GroupOf(operation.Group.Value).Note(operation, location.Address);
        _compacted |= operation.Kind
            is WalOperationKind.Compact or WalOperationKind.Install or WalOperationKind.Release;
        return location;
    }

    // Operations of one group follow each other.
    private WalGroup GroupOf(long id)
    {
        if (_lastGroup is { } last && _lastGroupId == id)
        {
            return last;
        }

        if (!_groups.TryGetValue(id, out WalGroup? group))
        {
            group = new WalGroup();
            _groups.Add(id, group);
        }

        (_lastGroup, _lastGroupId) = (group, id);
        return group;
    }

    /// <summary>Appends anew the hard states and bases that lie in segments which are about to go.</summary>
    /// <returns>The begin of the first segment that stays; 0 if none goes.</returns>
    private long CarryForward()
    {
        long needed = _log.TailAddress;
        foreach (WalGroup group in _groups.Values)
        {
            needed = Math.Min(needed, group.FirstNeeded);
        }

        long firstKept = _geometry.SegmentOf(needed);
        if (firstKept <= _geometry.SegmentOf(_log.BeginAddress))
        {
            return 0;
        }

        long begin = _geometry.SegmentStart(firstKept);
        foreach ((long id, WalGroup group) in _groups)
        {
            if (group.HardStateAddress >= 0 && group.HardStateAddress < begin)
            {
                AppendOperation(new WalOperation { Group = new GroupId(id), Kind = WalOperationKind.HardState,
                    HardState = group.HardState });
            }

            if (group.BaseAddress >= 0 && group.BaseAddress < begin)
            {
                // Also what an installation began anew: what it voided goes with its record, and entries follow it.
                AppendOperation(new WalOperation { Group = new GroupId(id), Kind = WalOperationKind.Compact,
                    Base = group.Base, Membership = group.BaseMembership, Address = group.FirstNeeded });
            }
        }

        return begin;
    }

    private void CompletePending()
    {
        _flushing = 0;
        _deferred.Clear();
        Complete(_pending.Count);
    }

    private void Complete(int batches)
    {
        for (; batches > 0 && _pending.TryDequeue(out WalBatch? batch); batches--)
        {
            batch.Completed?.Invoke(batch, Fault);
        }
    }

    private sealed class BegunFlush(WriteAheadLog log, IBackgroundWork records, int batches) : IBackgroundWork
    {
        public void Run() => records.Run();

        public void Completed()
        {
            if (log.Fault is not null)
            {
                return;
            }

            try
            {
                records.Completed();
            }
            catch (Exception exception)
            {
                log.Fail(exception);
                return;
            }

            log._flushing -= batches;
            log.Complete(batches);
        }
    }

    private long CleanBelowBeyond(int segments)
    {
        long span = RetainedBytes;
        long limit = Math.Max(segments * _geometry.SegmentBytes, SpanPerNeed * Volatile.Read(ref _neededBytes));

        // The last entries of idle logs keep whole payload files, whose records may all be in the newest segment.
        return _payloads.Bytes > limit ? _log.DurableAddress
            : span > limit ? _geometry.SegmentStart(_geometry.SegmentOf(_log.BeginAddress + (span / 2)))
            : 0;
    }
}
