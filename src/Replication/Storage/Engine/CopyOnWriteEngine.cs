using System.Diagnostics.CodeAnalysis;
using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Storage.Engine;

/// <summary>Keys with their versions in an ordered copy-on-write tree in memory, values in an append-only log of the
/// engine.</summary>
/// <remarks>
/// The owner applies and publishes; nothing here waits. A checkpoint hands everything applied since the last one to a
/// background
/// worker, which alone writes the log. Until a value is durable there it stays in memory; afterwards it may be
/// evicted and is read
/// back with its checksum. Old versions and old parts of the log go only when no snapshot can need them.
/// </remarks>
internal sealed class CopyOnWriteEngine : IRevisionEngine
{
    // Work that is left over from earlier is done in small steps with each publication: more than its writes can add.
    private const int StepsPerMutation = 4;
    private const int StepsPerPublish = 64;
    private const int StepsPerCheckpoint = 1024;
    private const long CopyBytesMin = 16 << 20;

    // Without writes, only checkpoints work off the backlog. A step that packs or unpacks a key takes microseconds, so
    // longer pauses are accepted only on a nearly full disk.
    private const int BacklogSteps = 1 << 13;
    private const int LowSpaceBacklogSteps = 1 << 15;

    // A packed key with its share of the tree's nodes. The objects of other keys have their own budget.
    private const int IndexBytesPerKey = 64;

    private readonly IFileSystem _files;
    private readonly KeyValueEngineOptions _options;
    private readonly RecordLogOptions _logOptions;
    private readonly CheckpointFiles _checkpoints;
    private readonly IRecordLog _log;
    private readonly CacheBudget.Share? _cacheShare;
    private readonly ReadBackValues _readBack;
    private readonly ValueReader _values;
    private readonly ValueLogWriter _writer;
    private readonly LogTruncation _truncation = new();
    private readonly StatePublisher _published;
    private readonly ReclaimPolicy _reclaim;
    private VersionTree _tree;
    private ValueLedger _ledger;
    private MutationWriter _writes;
    private MutationWriter _stagedWrites;
    private MutationWriter _systemWrites;
    private VersionWindow _window;
    private EntryTimelineWriter _timeline;
    private Checkpoint _checkpoint;
    private CheckpointWork? _work;
    private StateInstallation? _installation;
    private LogId _id;
    private HybridTimestamp _timestamp;
    private int _mutationsSincePublish;
    private long _valueBytesSincePublish;
    private int _generation;

    /// <summary>Creates an engine in the state that was restored.</summary>
    public CopyOnWriteEngine(
        IFileSystem files, KeyValueEngineOptions options, RecordLogOptions logOptions, CheckpointFiles checkpoints,
        Checkpoint checkpoint, IRecordLog log, ValueLogRestore restored)
    {
        _files = files;
        _options = options;
        _logOptions = logOptions;
        _checkpoints = checkpoints;
        _log = log;
        DiskSpace space = MeasureSpace();
        _cacheShare = options.SharedCache?.Join();
        _readBack = new ReadBackValues(options.ValueCacheBytesMax, _cacheShare);
        _values = new ValueReader(log, logOptions.Directory, _readBack);
        _writer = new ValueLogWriter(log, _values);
        _reclaim = new ReclaimPolicy(log, SegmentBytes);
        TakeUp(checkpoint, restored, space);
        _published = new StatePublisher(NewState(), _values);
    }

    /// <inheritdoc/>
    public LogId CheckpointId => _checkpoint.Id;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> CheckpointAttachment => _checkpoint.Attachment;

    /// <inheritdoc/>
    public long UnwrittenBytes
    {
        get
        {
            _writes.Finish();
            return _ledger.UnwrittenBytes;
        }
    }

    /// <inheritdoc/>
    public long IndexBytes
    {
        get
        {
            _writes.Finish();

            // The quota leaves room for a second index, as during the installation of a snapshot.
            return Math.Max(BytesOf(_writes), BytesOf(_stagedWrites));
        }
    }

    /// <inheritdoc/>
    public bool HasReclaimableSpace
    {
        get
        {
            _writes.Finish();
            return !_truncation.IsBlocked && _reclaim.IsCheckpointUseful(_ledger, _window, _checkpoint, _timestamp);
        }
    }

    /// <inheritdoc/>
    public bool HasValuesOnDiskOnly => _ledger.HasValuesOnDiskOnly;

    public IEngineMetadata? Metadata { get; set; }

    public IEngineMetadata? PublishedMetadata => _published.Current.Metadata;

    public HybridTimestamp PublishedTimestamp => _published.Current.Timestamp;

    public HybridTimestamp AppliedTimestamp => _timestamp;

    public ReadOnlyMemory<byte> CheckpointMetadata => _checkpoint.Metadata;

    public int LargestValueBytes => _writes.LargestValueBytes;

    public int MaxRecordBytes => _logOptions.RecordBytesMax;

    /// <summary>Gets how many keys there are, applied or published.</summary>
    internal long Keys => _writes.LiveKeys;

    /// <summary>Gets the size of the current keys and values, on any thread; slightly out of date.</summary>
    internal long DataBytes => _writes.DataBytes;

    /// <summary>Gets the size of the index and the growth of the data, on any thread; slightly out of date.</summary>
    internal (long IndexBytes, long GrownBytes) RecentSize => (BytesOf(_writes), _writes.GrownBytes);

    /// <summary>Gets the overwritten bytes that wait to be pruned, on any thread; slightly out of date.</summary>
    internal long RetainedBytes => _window.RetainedBytes;

    /// <summary>Gets the address below which the value log was given up.</summary>
    internal long ValueLogBegin => _log.BeginAddress;

    /// <summary>Gets what readers see.</summary>
    internal StatePublisher Published => _published;

    /// <summary>Gets the account of the value log, for tests and figures.</summary>
    internal ValueLedger Ledger => _ledger;

    /// <summary>Gets the values that were read back, for tests and figures.</summary>
    internal ReadBackValues ReadBack => _readBack;

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations)
    {
        Check(context, mutations);
        foreach (ref readonly KeyValueMutation mutation in mutations)
        {
            _writes.Write(context, mutation);
            _valueBytesSincePublish += mutation.Value.Length;
        }

        _id = context.Id;
        _timestamp = context.Timestamp;
        _timeline.Append(_id, _timestamp);
        _mutationsSincePublish += mutations.Length;
    }

    public KeyVersion? Find(KeySpace space, ReadOnlySpan<byte> key)
    {
        _writes.Finish();
        return WriterOf(space).Tree.Find(key) is { IsTombstone: false } live ? live : null;
    }

    public bool NeedsDisk(KeyVersion? version) => _values.NeedsDisk(version);

    public ReadOnlyMemory<byte> BorrowValue(KeyVersion version) =>
        version.TryGetCached(out ReadOnlyMemory<byte> value) ? value
        : _values.TryRead(version, out KeyValueRecord record, isKept: false) ? record.Value : default;

    public void Write(KeySpace space, in KeyValueMutation mutation, in KeyRevisions revisions)
    {
        WriterOf(space).WriteNow(new(_id, _timestamp), mutation, revisions);
        _valueBytesSincePublish += mutation.Value.Length;
        _mutationsSincePublish++;
    }

    public void Prefetch(ReadOnlySpan<KeyValueMutation> mutations) => _writes.Fetch(mutations);

    public void SwapStaging()
    {
        (_writes, _stagedWrites, _tree) = (_stagedWrites, _writes, _stagedWrites.Tree);
        _generation++;
    }

    public EngineSnapshot CaptureApplied()
    {
        _writes.Finish();
        return CaptureRoots(static tree => tree.Root);
    }

    /// <inheritdoc/>
    public bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record)
    {
        _writes.Finish();
        return _values.TryRead(_tree.Find(key), out record);
    }

    /// <inheritdoc/>
    public bool TryGetAppliedVersion(ReadOnlySpan<byte> key, out LogIndex version)
    {
        KeyVersion? live = Find(KeySpace.User, key);
        version = live?.Index ?? LogIndex.Zero;
        return live is not null;
    }

    /// <inheritdoc/>
    public bool AppliedNeedsDisk(ReadOnlySpan<byte> key) => NeedsDisk(Find(KeySpace.User, key));

    /// <inheritdoc/>
    public void Publish()
    {
        _writes.Finish();
        _window.MoveTo(_timestamp);
        _truncation.Grant();
        _truncation.Rotate();
        _published.Current = NewState();

        // At once: what was written over is still in the processor's caches.
        int steps = StepsPerPublish + (StepsPerMutation * _mutationsSincePublish);
        _mutationsSincePublish = 0;
        _window.ShutGates();
        _window.Prune(steps);
        _timeline.Prune(_window.PruneFloor);

        // It also passes the copies that compaction makes. One large value may displace thousands of small ones.
        _ledger.Evict(int.CreateSaturating((2L * steps) + (_valueBytesSincePublish / KeyVersion.ObjectBytes)));
        _valueBytesSincePublish = 0;
        _ledger.Compact(steps, CopyBytesMax);
    }

    /// <inheritdoc/>
    public IKeyValueSnapshot CaptureSnapshot() => _published.Capture();

    /// <inheritdoc/>
    public IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp) => _published.CaptureAt(timestamp);

    /// <inheritdoc/>
    public IKeyValueSnapshot CaptureLastingSnapshot()
    {
        Publish();

        _ledger.Pool.Freeze(_id.Index);
        return CaptureRoots(static tree => tree.Freeze());
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        CheckIdle();
        if (id.Index < _id.Index)
        {
            throw new ArgumentException($"The last applied entry is {_id}, not {id}.", nameof(id));
        }

        _writes.Finish();
        if (_published.Current.Id == _id)
        {
            // Shows readers nothing new, but replaces the gates, which no write may ever do again.
            Publish();
        }

        int steps = _ledger.Space.IsLow ? LowSpaceBacklogSteps : BacklogSteps;
        _window.Prune(steps);
        _ledger.Evict(steps);
        _ledger.Compact(steps, CopyBytesMax);
        _truncation.Grant();
        Checkpoint draft = _checkpoint with
        {
            Sequence = _checkpoint.Sequence + 1,
            Id = id,
            Timestamp = _timestamp,
            LiveKeys = _writes.LiveKeys + _systemWrites.LiveKeys + _stagedWrites.LiveKeys,
            Format = Metadata?.Format ?? _checkpoint.Format,
            IsSwapped = _writes.Space != KeySpace.User,
            Metadata = Metadata?.Encode() ?? _checkpoint.Metadata,
            Attachment = attachment.ToArray(),
        };
        _work = new CheckpointWork(this, _writer, _checkpoints, draft, _ledger.HandOver(), _truncation.Granted);
        _reclaim.Checkpointed(_ledger.LiveBytes, _work.HandOver.Batch.LiveBytes);
        return _work;
    }

    /// <inheritdoc/>
    public IKeyValueInstallation CaptureInstall()
    {
        CheckIdle();
        Checkpoint before = _checkpoint with
        {
            Id = _id.Index > _checkpoint.Id.Index ? _id : _checkpoint.Id,
            Timestamp = _timestamp,
        };
        _installation = new StateInstallation(this, _writer, _checkpoints, before, _logOptions.Directory);
        return _installation;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _cacheShare?.Leave();
        _log.Dispose();
    }

    /// <summary>Measures the free disk space. It may block, so only opening and the background worker call it.
    /// </summary>
    internal DiskSpace MeasureSpace() => new(_files.GetFreeBytes(), _options.DiskReserveBytes, SegmentBytes);

    /// <summary>A checkpoint is durable.</summary>
    /// <param name="work">The work that was under way.</param>
    internal void Land(CheckpointWork work)
    {
        if (!ReferenceEquals(work, _work))
        {
            throw new InvalidOperationException($"The checkpoint of entry {work.Id} was completed before.");
        }

        _work = null;
        _checkpoint = work.Result!;
        _ledger.Space = work.Space;
        _ledger.Land(work.HandOver);
        _ledger.Evict(StepsPerCheckpoint);
        _truncation.Wish(work.HandOver.TruncateTo);
    }

    /// <summary>A state from another node is durable.</summary>
    /// <param name="installation">What was under way.</param>
    internal void Land(StateInstallation installation)
    {
        if (!ReferenceEquals(installation, _installation))
        {
            throw new InvalidOperationException(
                $"The installation of entry {installation.Result.Id} was completed before.");
        }

        _installation = null;
        Metadata = installation.Metadata;
        TakeUp(installation.Result, installation.State, _ledger.Space);
        _truncation.Wish(installation.FirstAddress);
        Publish();
    }

    private long SegmentBytes => 1L << _logOptions.SegmentSizeBits;

    private long CopyBytesMax => Math.Max(CopyBytesMin, 2 * _ledger.UnwrittenBytes);

    private static long BytesOf(MutationWriter keys) => keys.LiveKeyBytes + (keys.LiveKeys * IndexBytesPerKey);

    [MemberNotNull(
        nameof(_tree), nameof(_ledger), nameof(_writes), nameof(_window), nameof(_timeline), nameof(_checkpoint))]
    [MemberNotNull(nameof(_stagedWrites), nameof(_systemWrites))]
    private void TakeUp(Checkpoint checkpoint, ValueLogRestore restored, DiskSpace space)
    {
        _generation++;
        _checkpoint = checkpoint;
        _id = checkpoint.Id;
        _timestamp = checkpoint.Timestamp;
        (int user, int staging) = checkpoint.IsSwapped ? (2, 0) : (0, 2);
        _tree = restored.Trees[user];
        _ledger = new ValueLedger(_options, SegmentBytes, restored, _readBack) { Space = space };
        _reclaim.Checkpointed(_ledger.LiveBytes, batchBytes: 0);
        _window = new(_options.VersionWindow, checkpoint.Timestamp, _tree, _ledger) { Trees = restored.Trees };
        MutationWriter[] writers = restored.CreateWriters(_ledger, _window);
        (_writes, _systemWrites, _stagedWrites) = (writers[user], writers[1], writers[staging]);
        _timeline = new EntryTimelineWriter();
        _timeline.Append(_id, _timestamp);
    }

    private EngineSnapshot CaptureRoots(Func<VersionTree, TreeNode> rootOf)
    {
        // Only the owner shuts gates, and never the newest.
        SnapshotGate gate = _truncation.Gate;
        Invariant.Check(gate.TryEnter(), "the newest gate is open");
        return new(rootOf(_tree), _id, _timestamp, _values, gate, versionGate: null)
        {
            OtherRoots = (rootOf(_systemWrites.Tree), rootOf(_stagedWrites.Tree)),
            Metadata = Metadata,
        };
    }

    private MutationWriter WriterOf(KeySpace space) =>
        space == KeySpace.User ? _writes : space == KeySpace.System ? _systemWrites : _stagedWrites;

    private void CheckIdle()
    {
        if (_work is { } underWay)
        {
            throw underWay.Failure is { } failure
                ? new StorageFailedException($"The checkpoint of entry {underWay.Id} failed.", failure)
                : new InvalidOperationException($"The checkpoint of entry {underWay.Id} is not completed.");
        }

        CheckNotReplaced();
    }

    private void CheckNotReplaced()
    {
        if (_installation is not null)
        {
            throw new InvalidOperationException("A state from another node is being installed.");
        }
    }

    private void Check(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations)
    {
        CheckNotReplaced();
        Invariant.Check(
            mutations.IsEmpty || _checkpoint.Metadata.IsEmpty, "a store with revisions uses the built-in engine");
        if (context.Id.Index <= _id.Index || context.Timestamp <= _timestamp)
        {
            throw new ArgumentException(
                $"Entry {context.Id} at {context.Timestamp.Value} can't follow entry {_id} at {_timestamp.Value}: "
                + "index and log time rise.",
                nameof(context));
        }

        foreach (ref readonly KeyValueMutation mutation in mutations)
        {
            long bytes = ValueRecord.HeaderBytes + mutation.Key.Length + mutation.Value.Length;
            if (mutation.Key.Length is 0 or > ValueRecord.KeyBytesMax || bytes > _logOptions.RecordBytesMax)
            {
                throw new ArgumentException(
                    $"A key of {mutation.Key.Length} bytes with a value of {mutation.Value.Length} bytes doesn't fit: "
                    + $"keys are 1 to {ValueRecord.KeyBytesMax} bytes, both together at most "
                    + $"{_logOptions.RecordBytesMax - ValueRecord.HeaderBytes}.",
                    nameof(mutations));
            }
        }
    }

    private PublishedState NewState() => new()
    {
        Root = _tree.Seal(),
        OtherRoots = (_systemWrites.Tree.Seal(), _stagedWrites.Tree.Seal()),
        Metadata = Metadata,
        Generation = _generation,
        Id = _id,
        Timestamp = _timestamp,
        Floor = _window.Floor,
        Timeline = _timeline.Current,
        VersionGate = _window.Gate,
        AddressGate = _truncation.Gate,
    };
}
