using System.Buffers;
using MessagePack;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Kv.Machine;

/// <summary>The key-value store as a state machine: reads conditions, makes all changes of a batch or none, and answers
/// what its gets saw.</summary>
/// <remarks>Stepped by the group's applier. What a command does follows from its bytes and the state alone.</remarks>
internal sealed class KvStateMachine : ICheckpointedStateMachine
{
    // A few bytes of commands can replace large values, and history copies those.
    private const int MaxUnpublishedHistoryBytes = 4 << 20;
    private const int MaxKeptAnswerBytes = 16 << 10;

    private readonly IKeyValueEngine _engine;
    private readonly KeyValueStateFiles _states;
    private readonly BatchChanges _changes = new();
    private readonly PartitionName _partition;
    private ArrayBufferWriter<byte> _answers = new();
    private RevisionMachine? _revisions;
    private MergeRefusal _refusal;
    private Action? _eraseResults;

    /// <summary>Takes up an engine; owns it from now on.</summary>
    /// <param name="engine">The engine.</param>
    /// <param name="files">Where it was opened, and where snapshot files are.</param>
    /// <param name="partition">The store's partition, if it is one. Equal on all replicas.</param>
    public KvStateMachine(IKeyValueEngine engine, IFileSystem files, PartitionName partition = default)
    {
        _partition = partition;
        _engine = engine;
        _states = new KeyValueStateFiles(engine, files, KeyValueStateKind.Store)
        {
            DecodeMetadata = engine is IRevisionEngine ? StoreHead.Decode : null,
        };
        if (engine is LsmEngine own)
        {
            own.Compactor.Indexer = new HistoryIndexer(own.Store);
        }

        RevisionEngine = engine as IRevisionEngine;
        Guard = RevisionEngine is null ? null : new PrimaryGuard(RevisionEngine, StoreCommand.NeedsPrimary);
        if (RevisionEngine is { CheckpointMetadata.IsEmpty: false })
        {
            LoadRevisions(StoreHead.Decode(RevisionEngine.CheckpointMetadata));
            Publish();
        }
    }

    /// <summary>Gets the offset of lease ids. Equal on all replicas.</summary>
    public long IdBase { get; init; }

    /// <summary>Gets the epoch of the first history, which is above those of deleted stores of the same name.</summary>
    public int FirstEpoch { get; init; } = 1;

    /// <summary>Occurs after a store with revisions has published a state. Handlers must not block.</summary>
    public event Action? Published;

    /// <summary>Gets the engine if it supports revisions.</summary>
    public IRevisionEngine? RevisionEngine { get; }

    /// <summary>Gets the guard for the group; null if the engine cannot have links.</summary>
    public PrimaryGuard? Guard { get; }

    /// <inheritdoc cref="PrimaryGuard.IsRestoredCopy"/>
    public bool IsRestoredCopy { init => Guard?.IsRestoredCopy = value; }

    public LeaseTimers Timers { get; } = new();

    /// <summary>Gets the published head; null without revisions. Thread-safe.</summary>
    public StoreHead? PublishedHead => (StoreHead?)RevisionEngine?.PublishedMetadata;

    /// <summary>Gets the recent conflicts; null without revisions. Thread-safe.</summary>
    public Transactions.LostRaces? LostRaces => _revisions?.LostRaces;

    /// <summary>Gets the timestamp of the last published command. Thread-safe.</summary>
    public HybridTimestamp LogTime => RevisionEngine?.PublishedTimestamp ?? default;

    /// <inheritdoc/>
    public bool ShouldPublish =>
        _revisions?.Head.EndOffset - (PublishedHead?.EndOffset ?? 0) > MaxUnpublishedHistoryBytes;

    /// <inheritdoc/>
    public LogId CheckpointId => _engine.CheckpointId;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> CheckpointAttachment => _engine.CheckpointAttachment;

    /// <inheritdoc/>
    public IAttachmentStore? Attachment => (_engine as LsmEngine)?.Attachment;

    /// <inheritdoc/>
    public long UnwrittenBytes => _engine.UnwrittenBytes;

    public long ReplayBytes => (_engine as LsmEngine)?.ReplayBytes ?? 0;

    /// <inheritdoc/>
    public long AppliedHistory => _revisions?.Head.StampHistory ?? 0;

    /// <inheritdoc/>
    public WriteBasis WriteBasis => new(PublishedHead?.StampHistory ?? 0, Position: 0);

    /// <inheritdoc/>
    public bool HasIndex => true;

    /// <inheritdoc/>
    public bool HasKeysOnDisk => _engine is LsmEngine;

    /// <inheritdoc/>
    public long IndexBytes => _engine.IndexBytes + (_revisions?.Head.LeaseBytes ?? 0)
        + (_revisions?.Head.Progress.Merge?.IndexBytes ?? 0);

    /// <inheritdoc/>
    public bool HasReclaimableSpace => _engine.HasReclaimableSpace;

    /// <inheritdoc/>
    public IMachineCompaction? Compaction => EngineCompaction.Of(_engine);

    /// <inheritdoc/>
    public ICommandMerger Merger =>
        PublishedHead is null ? PutMerger.Instance : field ??= new PutMerger(RevisionEngine);

    // What is malformed is answered as such, by every release alike.
    /// <inheritdoc/>
    public bool CanApply(ReadOnlyMemory<byte> command) =>
        command.IsEmpty || command.Span[0] is 0 or > MessagePackCode.MaxFixInt or KeyValueFormat.Version
        || (RevisionEngine is not null && LinkCommand.IsOne(command.Span))
        || (RevisionEngine is not null && StoreCommand.TryRead(command, out StoreCommand header) && header.IsKnown);

    /// <inheritdoc/>
    public bool AddsData(ReadOnlyMemory<byte> command) => CommandCosts.AddsData(command);

    /// <inheritdoc/>
    public bool AddsKeys(ReadOnlyMemory<byte> command) => CommandCosts.AddsKeys(command, _engine);

    /// <inheritdoc/>
    public bool ReadsDisk(ReadOnlyMemory<byte> command) =>
        RevisionEngine is null || CommandCosts.ReadsDisk(command, RevisionEngine, _revisions);

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
        Apply(context, command.ToArray().AsMemory(), result);

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        _changes.Clear();
        _answers.ResetWrittenCount();
        if (_revisions is not null)
        {
            _revisions.BeginEntry(context);
            ApplyWithRevisions(_revisions, context, command, result);
            StoreResult.WriteTrailer(result, _revisions.Head);
            _revisions.EndEntry(context);
            return;
        }

        if (RevisionEngine is not null && StoreCommand.TryRead(command, out StoreCommand header) && header.IsKnown)
        {
            _revisions = RevisionMachine.TryEnable(RevisionEngine, context, header, Timers)?.In(_partition);

            // A store that a recovery has emptied starts above the epochs of all earlier recoveries.
            long epoch = FirstEpoch + RecoveryTerms.NumberOf(context.Id.Term);
            _revisions?.StartIn(context, (int)Math.Min(epoch, HistoryIds.LastEpoch), IdBase);
            _revisions?.Head.Geo = Guard!.FirstStateAt(context.Id);
            StoreResult.Write(result, _revisions is null ? StoreError.RevisionsUnavailable : StoreError.None);
            return;
        }

        KeyValueStatus status = Execute(context, command, out int position);
        if (status == KeyValueStatus.Done)
        {
            CommitWithoutRevisions(context);
            KeyValueResultCodec.WriteDone(result, position, _answers.WrittenSpan);
        }
        else
        {
            // Also without a change the engine learns how far it is.
            _engine.Apply(context, []);
            KeyValueResultCodec.WriteFailed(result, status, position);
        }
    }

    /// <inheritdoc/>
    public void Publish()
    {
        // An idle store must not keep its last command or its largest result.
        _changes.Clear();
        _answers = _answers.Capacity > MaxKeptAnswerBytes ? new() : _answers;
        ShareHead();
        _engine.Publish();
        if (_revisions is not null)
        {
            Published?.Invoke();
        }
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        ShareHead();
        return _engine.CaptureCheckpoint(id, attachment);
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes) =>
        CaptureLazyExport(id, () => attachment, path, reserveBytes);

    public IBackgroundWork CaptureLazyExport(
        LogId id, Func<ReadOnlyMemory<byte>> attachment, string path, long reserveBytes)
    {
        Publish();
        return _states.CaptureExport(id, attachment, path, reserveBytes);
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null) =>
        _states.CaptureInstall(path, check, () =>
        {
            LoadRevisions((StoreHead?)RevisionEngine?.Metadata);
            Published?.Invoke();
        });

    /// <inheritdoc/>
    public void Dispose() => _engine.Dispose();

    void ICheckpointedStateMachine.OnPurge(Action eraseResults) => _eraseResults = eraseResults;

    private void LoadRevisions(StoreHead? head) => LsmEngine.Load(_engine, () =>
        _revisions = head is null ? null : new RevisionMachine(RevisionEngine!, head with { }, Timers).In(_partition));

    private void ShareHead() => RevisionEngine?.Metadata = _revisions is null ? null : _revisions.Head with { };

    private void CommitWithoutRevisions(in ApplyContext context)
    {
        if (!_changes.HasAppends)
        {
            _engine.Apply(context, _changes.All);
        }
        else if (RevisionEngine is null)
        {
            // A custom engine takes all changes of an entry at once.
            _engine.Apply(context, Array.ConvertAll(_changes.All.ToArray(), WithWholeValue));
        }
        else
        {
            _engine.Apply(context, []);
            foreach (KeyValueMutation change in _changes.All)
            {
                RevisionEngine.Write(KeySpace.User, WithWholeValue(change), default);
            }
        }
    }

    private KeyValueMutation WithWholeValue(KeyValueMutation change) =>
        change.IsAppend && _engine.TryGetApplied(change.Key.Span, out KeyValueRecord stored)
            ? PutOf(change.Key, (byte[])[.. stored.Value.Span, .. change.Value.Span])
            : change with { IsAppend = false };

    private void ApplyWithRevisions(
        RevisionMachine revisions, in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        if (LinkCommand.IsOne(command.Span))
        {
            revisions.Links.Execute(context, command, result);
            if (revisions.Head.PurgeIndex == context.Id.Index.Value)
            {
                _eraseResults?.Invoke();
            }

            return;
        }

        if (!revisions.Head.IsPrimary && StoreCommand.NeedsPrimary(command))
        {
            StoreResult.Write(result, StoreError.NotPrimary);
            return;
        }

        if (StoreCommand.TryRead(command, out StoreCommand header) && header.IsKnown)
        {
            if (!revisions.Admit(context, header.After, result))
            {
                return;
            }

            if (header.Kind is not (StoreCommandKind.Batch or StoreCommandKind.MergedPuts))
            {
                revisions.Execute(context, header, result);
                return;
            }

            command = header.Body.Span is [KeyValueFormat.Version, ..] ? header.Body : default;
        }

        KeyValueStatus status = Execute(context, command, out int position);
        if (status == KeyValueStatus.Refused)
        {
            StoreResult.Write(result, StoreError.NotMergeable, (long)_refusal);
        }
        else if (status != KeyValueStatus.Done)
        {
            KeyValueResultCodec.WriteFailed(result, status, position);
        }
        else if (header.Kind == StoreCommandKind.MergedPuts)
        {
            revisions.Writer.CommitEach(context, _changes.All, result);
        }
        else if (revisions.Writer.RefusalOf(_changes) is { } refusal)
        {
            refusal.Write(result);
        }
        else
        {
            revisions.Writer.Commit(context, _changes);
            KeyValueResultCodec.WriteDone(result, position, _answers.WrittenSpan);
        }
    }

    private KeyValueStatus Execute(in ApplyContext context, ReadOnlyMemory<byte> command, out int position)
    {
        position = 0;
        if (command.IsEmpty || command.Span[0] is 0 or > MessagePackCode.MaxFixInt)
        {
            return KeyValueStatus.Malformed;
        }

        if (command.Span[0] != KeyValueFormat.Version)
        {
            throw new NewerFormatException(
                $"Entry {context.Id} holds a key-value command of format {command.Span[0]} that this node cannot "
                + $"apply. Upgrade this node; format {StoreCommand.Format} also needs the built-in engine.");
        }

        try
        {
            int count = KeyValueCommandCodec.ReadCount(ref command);
            for (; position < count; position++)
            {
                KeyValueOperation operation = KeyValueCommandCodec.ReadOperation(ref command, out int valueBytesMax);
                KeyValueStatus status = Execute(context, operation, valueBytesMax);
                if (status != KeyValueStatus.Done)
                {
                    return status;
                }
            }

            return command.IsEmpty ? KeyValueStatus.Done : KeyValueStatus.Malformed;
        }
        catch (MessagePackSerializationException)
        {
            return KeyValueStatus.Malformed;
        }
    }

    private KeyValueStatus Execute(in ApplyContext context, in KeyValueOperation operation, int valueBytesMax)
    {
        if (_revisions?.Head.Geo.Mesh is { } mesh && (_refusal = MergeRefusals.Of(mesh, operation)) != default)
        {
            return KeyValueStatus.Refused;
        }

        if (operation.Kind == KeyValueOperationKind.Put)
        {
            // The most common operation needs nothing of what was there.
            _changes.Add(PutOf(operation.Key, operation.Value));
            KeyValueResultCodec.WriteNothing(_answers);
            return KeyValueStatus.Done;
        }

        if (operation.Kind == KeyValueOperationKind.Append)
        {
            return Append(operation.Key, operation.Value, valueBytesMax);
        }

        bool found = TryGet(context, operation, out ReadOnlyMemory<byte> value, out LogIndex version);
        bool holds;
        switch (operation.Kind)
        {
            case KeyValueOperationKind.Get:
                return AnswerGet(found, value, version);
            case KeyValueOperationKind.Delete:
                if (found)
                {
                    _changes.Set(new KeyValueMutation(operation.Key, default, IsDelete: true) { IsLasting = true });
                }

                KeyValueResultCodec.WriteDeleted(_answers, found);
                return KeyValueStatus.Done;
            case KeyValueOperationKind.RequireValue:
                holds = found && value.Span.SequenceEqual(operation.Value.Span);
                break;
            case KeyValueOperationKind.RequireAbsent:
                holds = !found;
                break;
            default:
                holds = version == operation.Version;
                break;
        }

        KeyValueResultCodec.WriteNothing(_answers);
        return holds ? KeyValueStatus.Done : KeyValueStatus.ConditionFailed;
    }

    // Keeps only the appended bytes, because the stored values of one batch may exceed the node's memory.
    private KeyValueStatus Append(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> suffix, int valueBytesMax)
    {
        bool extendsStored = !_changes.TryGet(key, out KeyValueMutation earlier) || earlier.IsAppend;
        if ((extendsStored ? StoredBytesOf(key.Span) : 0) + earlier.Value.Length > valueBytesMax - suffix.Length)
        {
            return KeyValueStatus.ValueTooLarge;
        }

        _changes.Set(PutOf(key, (byte[])[.. earlier.Value.Span, .. suffix.Span]) with { IsAppend = extendsStored });
        KeyValueResultCodec.WriteNothing(_answers);
        return KeyValueStatus.Done;
    }

    private int StoredBytesOf(ReadOnlySpan<byte> key) => RevisionEngine is { } own
        ? own.Find(KeySpace.User, key)?.ValueBytes ?? 0
        : _engine.TryGetApplied(key, out KeyValueRecord stored) ? stored.Value.Length : 0;

    private static KeyValueMutation PutOf(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) =>
        new(key, value, IsDelete: false) { IsLasting = true };

    private KeyValueStatus AnswerGet(bool found, ReadOnlyMemory<byte> value, LogIndex version)
    {
        if (_answers.WrittenCount + value.Length > KeyValueFormat.ResultBytesMax)
        {
            return KeyValueStatus.ResultTooLarge;
        }

        KeyValueResultCodec.WriteGot(_answers, found, value.Span, version);
        return KeyValueStatus.Done;
    }

    /// <summary>What the batch sees: its own changes, and below them the state before it. A key that is not there has
    /// version zero.</summary>
    private bool TryGet(in ApplyContext context, in KeyValueOperation operation, out ReadOnlyMemory<byte> value,
        out LogIndex version)
    {
        ReadOnlyMemory<byte> key = operation.Key;
        value = default;
        version = LogIndex.Zero;
        if (_changes.TryGet(key, out KeyValueMutation change))
        {
            if (change.IsDelete)
            {
                return false;
            }

            value = CommandCosts.ReadsValue(operation.Kind) ? WithWholeValue(change).Value : default;
            version = _revisions?.Head.VersionOf(context.Id.Index, _revisions.Head.Revision + 1) ?? context.Id.Index;
            return true;
        }

        bool found;
        if (CommandCosts.ReadsValue(operation.Kind))
        {
            found = _engine.TryGetApplied(key.Span, out KeyValueRecord record);
            (value, version) = found ? (record.Value, record.Version) : default;
        }
        else
        {
            found = _engine.TryGetAppliedVersion(key.Span, out version);
        }

        if (found && _revisions?.Head is { HasRevisionVersions: true } head)
        {
            Row row = RevisionEngine!.Find(KeySpace.User, key.Span)!.Value;
            version = head.Versioned(KeyValueItem.Of(row, default)).Version;
        }

        return found;
    }
}
