using Replication.Errors;
using Replication.Hosting;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Compaction;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Storage.Manifests;
using Replication.Storage.Payloads;
using Replication.Storage.Scrubbing;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine;

/// <summary>The built-in engine: memtables over immutable tables and segments, which one manifest lists.</summary>
/// <remarks>A checkpoint flushes the memtables. Until then the write-ahead log holds their rows.</remarks>
internal sealed class LsmEngine : IRevisionEngine
{
    private const int MaxKeyBytes = 1 << 20;

    // What a key would cost an engine that keeps it in memory.
    private const int IndexBytesPerKey = 64;

    private AppliedRows _rows;
    private Exception? _checkpointFailure;
    private bool _isInstalling;
    private long _freeBytes;

    public LsmEngine(ManifestStore store, KeyValueEngineOptions options)
    {
        Store = store;
        Compactor = new Compactor(store, options.CompactionDeadRatio, options.DiskReserveBytes);
        _freeBytes = store.Folder.Files.GetFreeBytes();
        _rows = new AppliedRows(store.Pin()) { Budget = options.ApplyBudget ?? new() };
        Limiter = new ApplyLimiter(store.Folder, _rows.Budget, options.DiskReserveBytes, () => _rows);
        Published = new StatePublisher(State, options.VersionWindow);
        (Scrubber, IsRepairedByOwner) = (new Scrubber(store), options.IsRepairedByOwner);
        Scrubber.Resume();
        Attachment = new StoredAttachment(store);
        Checkpointed();
        Load(this, () => Attachment.Reset(AttachmentTables.Measure(store.Current.Attachment)));
    }

    public ManifestStore Store { get; }

    public Compactor Compactor { get; }

    public StatePublisher Published { get; }

    public Scrubber Scrubber { get; }

    public ApplyLimiter Limiter { get; }

    /// <summary>Gets or sets what lets checkpoints adopt large records; null unless it holds a log.</summary>
    public GroupPayloads? Payloads { get; set; }

    public long ProbedBytes { get; private set; }

    /// <inheritdoc cref="KeyValueEngineOptions.IsRepairedByOwner"/>
    public bool IsRepairedByOwner { get; }

    /// <summary>Gets or sets whether damage has interrupted a change of the applied state. That state is neither
    /// published nor checkpointed, and only an installation can follow.</summary>
    public bool IsTorn { get; set; }

    /// <summary>Gets the last entry that was begun.</summary>
    public LogIndex AppliedIndex => State.Id.Index;

    /// <summary>Gets or sets whether the owner runs the steps of <see cref="Compactor"/> and then calls
    /// <see cref="Refresh"/>. Otherwise each checkpoint compacts.</summary>
    public bool IsCompactedByOwner { get; set; }

    public LogId CheckpointId { get; private set; }

    public StoredAttachment Attachment { get; }

    public ReadOnlyMemory<byte> CheckpointAttachment => Attachment.Read(0, Attachment.Length);

    public ReadOnlyMemory<byte> CheckpointMetadata { get; private set; }

    public long UnwrittenBytes => _rows.MemtableBytes;

    /// <inheritdoc cref="AppliedRows.ReplayBytes"/>
    /// <remarks>A spill makes a checkpoint due, because only listed tables are compacted and scrubbed.</remarks>
    public long ReplayBytes => HasSpilled ? long.MaxValue : _rows.ReplayBytes;

    /// <summary>Gets whether rows were spilled since the last checkpoint began.</summary>
    public bool HasSpilled => State.Spilled is { IsHistoryOnly: false };

    public bool HasFlushedHistory => State.Spilled is { IsHistoryOnly: true };

    /// <summary>Gets whether a purge was applied that no checkpoint has begun.</summary>
    public bool AwaitsPurge => (Metadata?.PurgeIndex ?? 0) != Store.Current.PurgeIndex;

    public long IndexBytes => Math.Max(IndexBytesOf(KeySpace.User), IndexBytesOf(KeySpace.Staging));

    /// <inheritdoc/>
    /// <remarks>Flushed history counts, because it is neither trimmed nor scrubbed until a checkpoint lists it.
    /// </remarks>
    public bool HasReclaimableSpace => IsCompactedByOwner
        ? HasFlushedHistory || HasDeletedFileData()
        : UnwrittenBytes < _freeBytes && (HasDeletedFileData() || Store.Folder.HasUnusedFiles);

    public bool HasValuesOnDiskOnly => State.Tables.FileBytes > 0;

    public IEngineMetadata? Metadata
    {
        get => State.Metadata;
        set => State.Metadata = value;
    }

    public IEngineMetadata? PublishedMetadata => Published.Current.Metadata;

    public HybridTimestamp PublishedTimestamp => Published.Current.Timestamp;

    public HybridTimestamp AppliedTimestamp => State.Timestamp;

    public int LargestValueBytes => _rows.LargestValueBytes;

    public required int MaxRecordBytes { get; init; }

    /// <summary>Gets how many user keys there are. This and the next members are approximate on other threads.
    /// </summary>
    public long Keys => _rows.CountsOf(KeySpace.User).Keys;

    public long DataBytes => _rows.DataBytes;

    public (long IndexBytes, long GrownBytes) RecentSize =>
        (IndexBytesOf(KeySpace.User), DataBytes - _rows.InitialBytes);

    /// <inheritdoc cref="AppliedRows.TotalMemtableBytes"/>
    public long TotalMemtableBytes => _rows.TotalMemtableBytes;

    private EngineState State => _rows.State;

    /// <summary>Runs the reads with which a state is taken into use. Damage is left for the repair, if any.</summary>
    public static void Load(IKeyValueEngine engine, Action read)
    {
        try
        {
            read();
        }
        catch (StorageCorruptedException error)
            when (error.IsInTable && engine is LsmEngine { IsRepairedByOwner: true } own)
        {
            own.IsTorn = true;
        }
    }

    public void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations)
    {
        Check(context, mutations);
        Published.Leave(State, context.Timestamp);
        (State.Id, State.Timestamp) = (context.Id, context.Timestamp);
        Limiter.BeginEntry();
        foreach (ref readonly KeyValueMutation mutation in mutations)
        {
            Write(KeySpace.User, mutation, default);
        }
    }

    public Row? Find(KeySpace space, ReadOnlySpan<byte> key)
    {
        Lookup lookup = _rows.Find(space, key, ReadMode.ForWrite, out Row row);
        Limiter.Use(key.Length + row.Stored.Length);
        return lookup == Lookup.Found ? row : null;
    }

    public Lookup TryFind(KeySpace space, ReadOnlySpan<byte> key, out Row row)
    {
        Lookup lookup = _rows.Find(space, key, ReadMode.MemoryOnly, out row);
        ProbedBytes += space == KeySpace.User ? row.Stored.Length : 0;
        return lookup;
    }

    public bool NeedsDisk(in Row row) => State.NeedsDisk(row);

    public ReadOnlyMemory<byte> BorrowValue(in Row row)
    {
        Limiter.Use(row.HasAddress ? row.ValueBytes : 0);
        return State.ValueOf(row, ReadMode.ForWrite);
    }

    public void Write(KeySpace space, in KeyValueMutation mutation, in KeyRevisions revisions)
    {
        BeforeWrite(mutation);
        _rows.Write(space, mutation, revisions);
    }

    public void Replace(in Row? row, in KeyValueMutation mutation, in KeyRevisions revisions)
    {
        BeforeWrite(mutation);
        _rows.Replace(row, mutation, revisions);
    }

    public void Delete(in Row row)
    {
        Limiter.BeforeWrite(row.Key.Length);
        _rows.Delete(row);
    }

    public void ReplaceMark(ReadOnlyMemory<byte> key, bool exists, in KeyRevisions? fields)
    {
        Limiter.BeforeWrite(key.Length);
        _rows.ReplaceMark(key, exists, fields);
    }

    public void Append(KeySpace space, long position, ReadOnlySpan<byte> value, in KeyRevisions numbers)
    {
        Limiter.BeforeWrite(value.Length);
        _rows.Append(space, position, value, numbers, Payloads?.Applying ?? default);
        Payloads?.Appended(position, value);
    }

    public StreamBounds BoundsOf(KeySpace space) => State[State.TreeOf(space)].Bounds;

    public void Trim(KeySpace space, long from, long before = long.MaxValue) => _rows.Keep(space, from, before);

    public void SwapStaging() => State.IsSwapped = !State.IsSwapped;

    public EngineSnapshot CaptureApplied()
    {
        State.Tables.Retain();
        return new EngineSnapshot(State.Copy(), ReadMode.ForWrite);
    }

    public bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record)
    {
        Row? row = Find(KeySpace.User, key);
        Limiter.Use(row?.ValueBytes ?? 0);
        record = row is null ? default : State.RecordOf(row.Value, ReadMode.ForWrite);
        return row is not null;
    }

    public bool TryGetAppliedVersion(ReadOnlySpan<byte> key, out LogIndex version)
    {
        Row? row = Find(KeySpace.User, key);
        version = row?.Index ?? LogIndex.Zero;
        return row is not null;
    }

    public bool AppliedNeedsDisk(ReadOnlySpan<byte> key) =>
        TryFind(KeySpace.User, key, out Row row) == Lookup.WouldBlock || NeedsDisk(row);

    public void Publish()
    {
        _rows.ForgetFetched();
        Limiter.Published();

        // After a return to the checkpoint, readers keep the newer state until the log is applied again.
        if (!IsTorn && State.Id.Index >= Published.Current.Id.Index)
        {
            Published.Publish(State);
        }
    }

    public IKeyValueSnapshot CaptureSnapshot() => Published.Capture();

    public IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp) => Published.CaptureAt(timestamp);

    public IKeyValueSnapshot CaptureLastingSnapshot()
    {
        Publish();
        return Published.Capture(ReadMode.Uncached);
    }

    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        CheckIdle();
        if (id.Index < State.Id.Index)
        {
            throw new ArgumentException($"The last applied entry is {State.Id}, not {id}.", nameof(id));
        }

        Invariant.Check(!IsTorn, "a checkpoint holds only whole entries");
        (EngineState frozen, RowCounts[] counts) = _rows.Freeze();
        (Func<Table[]> writeAttachment, Action attachmentWritten) = Attachment.Capture(attachment.ToArray());
        int largestValueBytes = LargestValueBytes;
        if (AwaitsPurge)
        {
            Payloads?.RefuseExistingFiles();
        }

        MemtableFlush flush = new(Store.Folder, frozen, counts) { Payloads = Payloads?.TakeApplied() };
        return new StagedWork(
            $"The checkpoint of entry {id}",
            () => RunCheckpoint(() => flush.Run(Store, id, writeAttachment, largestValueBytes)),
            () =>
            {
                Adopt(includesFrozen: true);
                attachmentWritten();
                Checkpointed();
            });
    }

    /// <summary>Tells whether <see cref="CaptureHistoryFlush"/> should replace a checkpoint that is due at this size.
    /// </summary>
    public bool FavorsHistoryFlush(long limitBytes) =>
        !HasSpilled && _rows.Unflushed.FavorsHistoryFlush(limitBytes, Store.Folder.Sizes.SmallBytes);

    /// <summary>Moves the history from memory to segments, which the next checkpoint lists. It commits nothing. The
    /// rows stay in memory, so that more overwrites of a key reach the tables as one.</summary>
    /// <remarks>Until it is completed, no checkpoint or installation may begin. An owner that truncates the
    /// history, as a restore does, must not use it.</remarks>
    public IBackgroundWork CaptureHistoryFlush()
    {
        CheckIdle();
        Invariant.Check(!HasSpilled, "a checkpoint follows a spill");
        MemtableFlush flush = new(Store.Folder, _rows.FreezeHistory(), counts: []);
        SpilledTables written = SpilledTables.None;
        return new StagedWork(
            $"The history flush at entry {State.Id}",
            () => RunCheckpoint(() => written = flush.Spill()),
            () =>
            {
                State.Spilled = State.Spilled?.After(written) ?? written with { IsHistoryOnly = true };
                Adopt(includesFrozen: true);
            });
    }

    public IKeyValueInstallation CaptureInstall()
    {
        // Damage may have ended a checkpoint or an installation halfway.
        if (Store.Folder.Damage is null)
        {
            CheckIdle();
        }

        _isInstalling = true;
        LogId applied = State.Id.Index > CheckpointId.Index ? State.Id : CheckpointId;
        return new StateInstallation(Store, applied, State.Timestamp, installed =>
        {
            State.Tables.Dispose();
            _rows.Abandon();
            Published.Abandon();
            (_rows, _isInstalling) = (new AppliedRows(Store.Pin()) { Budget = _rows.Budget }, false);
            Metadata = installed.Metadata;
            (IsTorn, _checkpointFailure) = (false, null);
            Attachment.Reset(installed.AttachmentBytes);
            Checkpointed();
            Publish();
        });
    }

    /// <summary>Continues on the newest tables, so that those which a compaction replaced can be deleted. Call it
    /// between entries.</summary>
    public void Refresh()
    {
        if (!_isInstalling && !ReferenceEquals(State.Tables.Manifest, Store.Current))
        {
            Adopt(includesFrozen: false);
        }
    }

    public void Dispose()
    {
        _rows.Abandon();
        Limiter.Cancel();
        Compactor.Stop();
        Scrubber.Stop();
        Store.Folder.Close();
    }

    private void BeforeWrite(in KeyValueMutation mutation)
    {
        Limiter.BeforeWrite(mutation.Key.Length + mutation.Value.Length);
    }

    private void RunCheckpoint(Action flush)
    {
        try
        {
            flush();
            while (!IsCompactedByOwner && Compactor.IsDue)
            {
                Compactor.Step();
            }

            _freeBytes = Store.Folder.Files.GetFreeBytes();
        }
        catch (Exception error)
        {
            _checkpointFailure = error;
            throw;
        }
    }

    private void Adopt(bool includesFrozen)
    {
        _rows.Adopt(Store.Pin(), includesFrozen);
        if (Published.Current.Id == State.Id)
        {
            Publish();
        }
    }

    private void Checkpointed() => (CheckpointId, CheckpointMetadata) = (Store.Current.Id, Store.Current.Metadata);

    private bool HasDeletedFileData()
    {
        for (int tree = 0; tree < Manifest.TreeCount && HasValuesOnDiskOnly; tree++)
        {
            if (_rows.DeletedBytes >= Store.Folder.Sizes.SmallBytes
                || (State.Tables.Manifest.Trees[tree].Segments is [var oldest, ..] && !oldest.Info.IsInline
                    && StreamBounds.PositionOf(oldest.Info.LastKey) < State[tree].Bounds.First))
            {
                return true;
            }
        }

        return false;
    }

    private long IndexBytesOf(KeySpace space)
    {
        RowCounts counts = _rows.CountsOf(space);
        return counts.KeyBytes + (counts.Keys * IndexBytesPerKey);
    }

    private void CheckIdle()
    {
        if (State.Frozen is { } frozen)
        {
            throw _checkpointFailure is { } failure
                ? new StorageFailedException($"The checkpoint of entry {frozen.Id} failed.", failure)
                : new InvalidOperationException($"The checkpoint of entry {frozen.Id} is not completed.");
        }

        CheckNotInstalling();
    }

    private void CheckNotInstalling()
    {
        if (_isInstalling)
        {
            throw new InvalidOperationException("A state from another node is being installed.");
        }
    }

    private void Check(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations)
    {
        CheckNotInstalling();
        Invariant.Check(
            mutations.IsEmpty || CheckpointMetadata.IsEmpty, "a store with revisions uses the built-in engine");
        if (context.Id.Index <= State.Id.Index || context.Timestamp <= State.Timestamp)
        {
            throw new ArgumentException(
                $"Entry {context.Id} at {context.Timestamp.Value} cannot follow entry {State.Id} at "
                + $"{State.Timestamp.Value}: index and log time must rise.",
                nameof(context));
        }

        foreach (ref readonly KeyValueMutation mutation in mutations)
        {
            if (mutation.Key.Length is 0 or > MaxKeyBytes
                || mutation.Value.Length > MaxRecordBytes - mutation.Key.Length)
            {
                throw new ArgumentException(
                    $"A key of {mutation.Key.Length} bytes with a value of {mutation.Value.Length} bytes does not "
                    + $"fit. Keys are 1 to {MaxKeyBytes} bytes, and both together at most {MaxRecordBytes}.",
                    nameof(mutations));
            }
        }
    }
}
