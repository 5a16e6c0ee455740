using System.Buffers;
using System.Runtime.InteropServices;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Primitives;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.States;

namespace Replication.Log.Machine;

/// <summary>The replicated log as a state machine over an ordered engine: dense positions from 1, trimmed from the
/// front.</summary>
/// <remarks>
/// Stepped by the group's applier. A trim hides records at once. From format 4 on it also drops them at once; before,
/// each entry removes a bounded number.
/// </remarks>
internal sealed class LogStateMachine : ICheckpointedStateMachine
{
    /// <summary>The most trimmed records that one entry removes before format 4. Part of the format.</summary>
    public const int RemovalsPerEntry = 64;

    private static readonly byte[] EmptyTrim =
        LogCommandCodec.TrimPayload(CommandEnvelope.ForCommand(default), before: 1, new ExactBufferWriter());

    private static readonly byte[] Upkeep = default(LogUpkeep).ToPayload();

    private readonly byte[] _bounds = new byte[LogKeys.BoundsBytes];
    private readonly byte[] _keys = new byte[LogKeys.RecordKeyBytes * (RemovalsPerEntry + 1)];
    private readonly List<KeyValueMutation> _changes = [];
    private readonly KeyValueStateFiles _states;
    private LogBounds _state;
    private LogHead? _head;
    private byte[] _record = [];

    /// <summary>Takes up an engine; owns it from now on.</summary>
    /// <param name="engine">The engine.</param>
    /// <param name="files">Where it was opened, and where snapshot files are.</param>
    public LogStateMachine(IKeyValueEngine engine, IFileSystem files)
    {
        Engine = engine;
        _states = new KeyValueStateFiles(engine, files, KeyValueStateKind.Log)
        {
            DecodeMetadata = engine is IRevisionEngine ? LogHead.Decode : null,
        };
        LsmEngine.Load(Engine, () => _state = AppliedBounds());
        LinkEngine = engine as IRevisionEngine;
        if (engine is LsmEngine own)
        {
            own.Payloads = new(
                own.Store.Folder,
                (entry, size) => PublishedHead.Has(Feature.PayloadFiles) ? AppendedRecords.In(entry, size) : []);
        }

        Guard = LinkEngine is null ? null : new(LinkEngine, NeedsPrimary);
        if (LinkEngine is { CheckpointMetadata.IsEmpty: false })
        {
            _head = LogHead.Decode(LinkEngine.CheckpointMetadata);
            Publish();
        }
    }

    /// <summary>Gets the engine, for readers.</summary>
    public IKeyValueEngine Engine { get; }

    /// <summary>Gets the engine if it supports links.</summary>
    public IRevisionEngine? LinkEngine { get; }

    /// <summary>Gets the guard for the group; null if the engine cannot have links.</summary>
    public PrimaryGuard? Guard { get; }

    /// <inheritdoc cref="PrimaryGuard.IsRestoredCopy"/>
    public bool IsRestoredCopy { init => Guard?.IsRestoredCopy = value; }

    public ClaimWaiters Waiters { get; } = new();

    /// <summary>Gets the published head; null in format 1. Thread-safe.</summary>
    public LogHead? PublishedHead => (LogHead?)LinkEngine?.PublishedMetadata;

    /// <summary>Gets or sets what to call after each publish, on the applier.</summary>
    public Action? Published { get; set; }

    /// <summary>Gets or sets what to call after each chained batch, on the applier.</summary>
    public Action<RequestId>? Chained { get; set; }

    /// <inheritdoc/>
    public LogId CheckpointId => Engine.CheckpointId;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> CheckpointAttachment => Engine.CheckpointAttachment;

    /// <inheritdoc/>
    public IAttachmentStore? Attachment => (Engine as LsmEngine)?.Attachment;

    /// <inheritdoc/>
    public long UnwrittenBytes => Engine.UnwrittenBytes;

    /// <inheritdoc/>
    public long ReplayBytes => Engine is LsmEngine { HasSpilled: true } own ? own.ReplayBytes : 0;

    /// <inheritdoc/>
    public long AppliedHistory => _head?.StampHistory ?? 0;

    /// <inheritdoc/>
    public WriteBasis WriteBasis => new(PublishedHead?.StampHistory ?? 0, Position: 0);

    /// <inheritdoc/>
    public bool HasIndex => true;

    /// <inheritdoc/>
    public bool HasKeysOnDisk => Engine is LsmEngine;

    /// <inheritdoc/>
    public long IndexBytes => Engine.IndexBytes;

    /// <inheritdoc/>
    public bool HasReclaimableSpace => Engine.HasReclaimableSpace;

    /// <inheritdoc/>
    public IMachineCompaction? Compaction => EngineCompaction.Of(Engine);

    /// <inheritdoc/>
    public PendingCleanup Cleanup => _head.Has(Feature.EventStreams) ? new(Upkeep, _head.IsCounted ? 0 : 1) : new(
        _head is null ? EmptyTrim : Upkeep,
        (_state.First - _state.FirstStored + RemovalsPerEntry - 1) / RemovalsPerEntry);

    // What is malformed is answered as such, by every release alike.
    /// <inheritdoc/>
    public bool CanApply(ReadOnlyMemory<byte> command) =>
        command.IsEmpty || command.Span[0] is 0 or > MessagePackCode.MaxFixInt or LogCommandCodec.Version
        || IsForLinks(command.Span) || IsForStreams(command.Span);

    /// <inheritdoc/>
    public bool AddsData(ReadOnlyMemory<byte> command) => LinkCommand.IsOne(command.Span)
        ? LinkCommand.AddsData(command.Span) && LinkCommand.TryRead(command) is { Payload.IsEmpty: false }
        : !IsMaintenance(command.Span);

    /// <inheritdoc/>
    public bool ReadsDisk(ReadOnlyMemory<byte> command) => LinkCommand.IsOne(command.Span)
        ? Engine.HasValuesOnDiskOnly || LinkCommand.MayBlock(command.Span)
        : Engine.HasValuesOnDiskOnly && (Engine.AppliedNeedsDisk(LogKeys.Bounds.Span) || ReadsRecords(command.Span)
            || (LinkEngine is not null && !LogRecords.AreInStream(LinkEngine, _state.FirstStored, _state.Next)));

    /// <inheritdoc/>
    public bool AddsKeys(ReadOnlyMemory<byte> command) => AddsData(command);

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        _changes.Clear();
        _head?.EnterTerm(context);
        if (IsForLinks(command))
        {
            ApplyForLinks(context, command.ToArray(), result);
            return;
        }

        if (IsForStreams(command))
        {
            ApplyForStreams(context, command).Write(result, _head);
            return;
        }

        bool isValid = LogCommandCodec.TryRead(command, out var kind, out ReadOnlySpan<byte> record, out long before);
        if (!isValid || _head is { IsPrimary: false })
        {
            Engine.Apply(context, []);
            new LogReply(isValid ? LogStatus.NotPrimary : LogStatus.Malformed).Write(result, _head);
            return;
        }

        // The built-in engine takes changes one by one, and a custom engine all at once.
        LinkEngine?.Apply(context, []);
        long position;
        if (kind == LogCommandKind.Append)
        {
            position = _state.Next;
            AddRecord(record);
            _state = _state with { Next = checked(position + 1) };
            _head?.WrittenThrough = context.Timestamp.Value;
        }
        else
        {
            // Beyond the end there is nothing to give up yet.
            position = Math.Max(_state.First, Math.Min(before, _state.Next));
            _state = _state with { First = position };
        }

        if (LinkEngine is null)
        {
            Engine.Apply(context, FinishChanges());
        }
        else
        {
            WriteBounds(LinkEngine);
        }

        new LogReply(LogStatus.Done, position).Write(result, _head);
    }

    bool ICheckpointedStateMachine.IsSuccess(ReadOnlySpan<byte> result) => result is [(byte)LogStatus.Done, ..];

    void ICheckpointedStateMachine.OnChained(RequestId request) => Chained?.Invoke(request);

    // A session does not survive a promotion or a restore, and its writer must learn of those.
    bool ICheckpointedStateMachine.TryRefuse(ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        if (!_head.Has(Feature.EventStreams) || !LogBatch.TryRead(command, out LogBatch batch)
            || _head.HasHistory(batch.Condition.ExpectedHistoryId))
        {
            return false;
        }

        LogReply reply = _head.IsPrimary
            ? new(LogStatus.ConditionFailed, _state.Next)
            {
                KeptThrough = _head.EndOf(batch.Condition.ExpectedHistoryId),
            }
            : new(LogStatus.NotPrimary, _state.Next);
        reply.Write(result, _head);
        return true;
    }

    /// <inheritdoc/>
    public void Publish()
    {
        ShareHead();
        Engine.Publish();
        Published?.Invoke();
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        ShareHead();
        return Engine.CaptureCheckpoint(id, attachment);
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
            _head = LinkEngine?.Metadata is LogHead head ? head with { } : null;
            LsmEngine.Load(Engine, () => _state = AppliedBounds());
            Published?.Invoke();
        });

    /// <inheritdoc/>
    public void Dispose() => Engine.Dispose();

    private static bool IsMaintenance(ReadOnlySpan<byte> command) => command is [_, (byte)LogCommandKind.Trim, ..]
        || LogControl.IsOne(command) || LogUpkeep.TryRead(command) is not null;

    private bool ReadsRecords(ReadOnlySpan<byte> command) =>
        _head.Has(Feature.EventStreams) ? IsMaintenance(command) : LogUpkeep.TryRead(command) is { Upgrades: true };

    private void ShareHead() => LinkEngine?.Metadata = _head is null ? null : _head with { };

    private bool IsForLinks(ReadOnlySpan<byte> command) =>
        LinkEngine is not null && (LinkCommand.IsOne(command) || LogUpkeep.TryRead(command) is not null);

    internal static bool NeedsPrimary(ReadOnlyMemory<byte> command) =>
        command.Span is [LogCommandCodec.Version, ..] || LogStreamMachine.Handles(command.Span);

    private bool IsForStreams(ReadOnlySpan<byte> command) =>
        LinkEngine is not null && LogStreamMachine.Handles(command);

    private LogReply ApplyForStreams(in ApplyContext context, ReadOnlySpan<byte> command)
    {
        LinkEngine!.Apply(context, []);
        if (!_head.Has(Feature.EventStreams) || !_head.IsPrimary)
        {
            return new(_head.Has(Feature.EventStreams) ? LogStatus.NotPrimary : LogStatus.UpgradePending);
        }

        LogReply reply = new LogStreamMachine(LinkEngine, _head, context, Waiters).Execute(command);
        _state = _head.Bounds;
        WriteBounds(LinkEngine);
        return reply;
    }

    private void ApplyForLinks(in ApplyContext context, byte[] command, IBufferWriter<byte> result)
    {
        HybridTimestamp previous = LinkEngine!.AppliedTimestamp;
        Engine.Apply(context, []);
        if (LogUpkeep.TryRead(command) is { } upkeep)
        {
            if (upkeep.Upgrades && _head is not { IsUpgraded: true })
            {
                _head ??= LogHead.Create(_state, context.Timestamp, upkeep.Incarnation, upkeep.Random) with
                {
                    Geo = Guard!.FirstStateAt(context.Id),
                };
                (_head.IsUpgraded, _head.Size) = (true, LogSize.Uncounted(_state));
            }

            if (_head is { IsUpgraded: true })
            {
                _head.MoveTo(upkeep.Format, context, upkeep.Random);
                _head.Size = _head.Size.CountMore(LinkEngine, _state);
            }

            // A recovered standby still holds a prefix of its source's history.
            if (_head is { IsPrimary: true } && upkeep.Incarnation > _head.Incarnation)
            {
                _head.BeginEpoch(upkeep.Random, previous);
            }

            _head?.Recovered(upkeep.Incarnation);
        }
        else if ((_head ?? LogHead.TryCreate(LinkCommand.TryRead(command), _state, context.Timestamp)) is { } head)
        {
            // A first link that is refused leaves the log in its format.
            new LogLinkMachine(LinkEngine, head).Execute(context, command, result);
            (_head, _state) = (head.Geo.Version > 0 ? head : _head, head.Bounds);
        }

        if (_head is not null)
        {
            WriteBounds(LinkEngine);
        }
    }

    private void WriteBounds(IRevisionEngine engine)
    {
        bool trimsAtOnce = _head.Has(Feature.EventStreams);
        long first = trimsAtOnce ? _state.First : Math.Min(_state.First, _state.FirstStored + RemovalsPerEntry);
        if (trimsAtOnce)
        {
            _head!.Size = _head.Size.WithoutTrimmed(engine, _state);
        }

        LogRecords.Remove(engine, _state.FirstStored, first);
        _state = _state with { FirstStored = first };
        _state.Write(_bounds);
        engine.Write(KeySpace.User, new KeyValueMutation(LogKeys.Bounds, _bounds, IsDelete: false), default);
        _head?.Bounds = _state;
    }

    private Span<KeyValueMutation> FinishChanges()
    {
        RemoveTrimmed();
        _state.Write(_bounds);
        _changes.Add(new KeyValueMutation(LogKeys.Bounds, _bounds, IsDelete: false));
        return CollectionsMarshal.AsSpan(_changes);
    }

    private LogBounds AppliedBounds() => Engine.TryGetApplied(LogKeys.Bounds.Span, out KeyValueRecord record)
        ? LogBounds.Read(record.Value.Span)
        : LogBounds.Empty;

    private void AddRecord(ReadOnlySpan<byte> record)
    {
        if (LinkEngine is not null)
        {
            KeyRevisions numbers = LogKeys.NumbersOf(_head?.TakeOffset(record.Length) ?? 0, headerBytes: 0);
            LogRecords.Add(LinkEngine, KeySpace.User, _state.Next, record, numbers);
            return;
        }

        if (_record.Length < record.Length)
        {
            _record = new byte[Math.Max(record.Length, Math.Min(2 * _record.Length, LogArguments.RecordBytesMax))];
        }

        record.CopyTo(_record);
        _changes.Add(new KeyValueMutation(KeyOf(_state.Next), _record.AsMemory(0, record.Length), IsDelete: false));
    }

    private void RemoveTrimmed()
    {
        long end = Math.Min(_state.First, _state.FirstStored + RemovalsPerEntry);
        for (long position = _state.FirstStored; position < end; position++)
        {
            _changes.Add(new KeyValueMutation(KeyOf(position), default, IsDelete: true));
        }

        _state = _state with { FirstStored = end };
    }

    /// <summary>A key in the reused buffer: the engine copies what it keeps.</summary>
    private ReadOnlyMemory<byte> KeyOf(long position)
    {
        Memory<byte> key = _keys.AsMemory(_changes.Count * LogKeys.RecordKeyBytes, LogKeys.RecordKeyBytes);
        LogKeys.WriteRecord(key.Span, position);
        return key;
    }
}
