using System.Buffers;
using System.IO.Hashing;
using MessagePack;
using Replication.Codecs;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>Client sessions before any state machine (thesis §6.3): executes each request id once, and keeps sessions
/// beside the state.</summary>
/// <remarks>
/// Stands between the group and the machine. The sessions are stored in the machine's checkpoints, together with the
/// group's
/// attachment, so that they are exactly as old as the state.
/// </remarks>
internal sealed class SessionedStateMachine : ICheckpointedStateMachine
{
    private const byte AttachmentFormat = 1;
    private const int MaxKeptBufferBytes = 16 << 10;

    // While a grant is out, this byte and the grant come before the attachment's format.
    private const byte GrantPrefix = 5;

    // After the first stamped write, this byte and the recent writes follow the grant.
    private const byte RecentPrefix = 6;

    private readonly ICheckpointedStateMachine _machine;
    private readonly SessionLimits _limits;
    private ClientSessionTable _sessions;
    private ArrayBufferWriter<byte> _result = new();
    private ReadOnlyMemory<byte> _attachment;

    // The large results that were stored since the last checkpoint began, and those that it is writing.
    private long _newBytes;
    private long _writingBytes;
    private volatile DropGrant? _grant;
    private long _appliedIndex;
    private long _publishedIndex;
    private int _checkpointRecentBytes;

    /// <summary>Takes up the machine and the sessions of its newest checkpoint; owns the machine from now on.</summary>
    /// <exception cref="ReplicationException">What the checkpoint holds is not what this type stores.</exception>
    public SessionedStateMachine(ICheckpointedStateMachine machine, SessionLimits? limits = null)
    {
        _machine = machine;
        _limits = limits ?? SessionLimits.Default;
        ReadOnlyMemory<byte> stored = machine.CheckpointAttachment;
        _sessions = ReadAttachment(machine.CheckpointId, stored, _limits, out _attachment, out RecentWrites recent);
        Deduplicator = new(machine, recent);
        _checkpointRecentBytes = recent.Bytes;
        _publishedIndex = _appliedIndex = machine.CheckpointId.Index.Value;
        _grant = ReadGrant(stored);
        machine.OnPurge(EraseResults);
    }

    /// <inheritdoc/>
    public DropGrant? Grant => _grant;

    public WriteDeduplicator Deduplicator { get; }

    /// <inheritdoc/>
    public WriteBasis WriteBasis => _machine.WriteBasis.History is not 0 and long history
        ? new(history, Volatile.Read(ref _publishedIndex))
        : default;

    public long LastResentIndex => Deduplicator.Table.LastResentIndex;

    public long RecentWriteBytes => Deduplicator.Table.ExcessBytes;

    /// <summary>Gets what is added to the index of a session's entry to make its id. Equal on all replicas.</summary>
    public long IdBase { get; init; }

    /// <summary>Gets the turn in which exports and installations run; null if they need none.</summary>
    public ISessionTableTurn? Turn { get; init; }

    /// <inheritdoc/>
    public LogId CheckpointId => _machine.CheckpointId;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> CheckpointAttachment => _attachment;

    /// <inheritdoc/>
    public long UnwrittenBytes =>
        _machine.UnwrittenBytes + _writingBytes + Math.Min(_newBytes, _sessions.LargeBytes) + ForgottenBytes;

    public long SessionBytes => _sessions.ResidentBytes;

    public long ReplayBytes => _machine.ReplayBytes;

    /// <inheritdoc/>
    public bool HasIndex => _machine.HasIndex;

    /// <inheritdoc/>
    public bool HasKeysOnDisk => _machine.HasKeysOnDisk;

    /// <inheritdoc/>
    public long IndexBytes => _machine.IndexBytes;

    /// <inheritdoc/>
    public bool HasReclaimableSpace => _machine.HasReclaimableSpace;

    /// <inheritdoc/>
    public IMachineCompaction? Compaction => _machine.Compaction;

    /// <inheritdoc/>
    public PendingCleanup Cleanup => _machine.Cleanup;

    /// <inheritdoc/>
    public bool ShouldPublish => _machine.ShouldPublish;

    /// <inheritdoc/>
    public ICommandMerger? Merger => _machine.Merger;

    /// <inheritdoc/>
    public long CheckpointBytes => _machine.CheckpointBytes;

    /// <summary>Gets the sessions.</summary>
    public ClientSessionTable Sessions => _sessions;

    // A restart loads the records in the checkpoints of all groups at once, so dropped ones count until the next.
    private int ForgottenBytes =>
        Math.Max(0, _checkpointRecentBytes - Deduplicator.Table.Bytes - _limits.MinRecentBytes);

    /// <inheritdoc/>
    public bool CanApply(ReadOnlyMemory<byte> command) =>
        CommandEnvelope.TryReadKnown(command, out CommandEnvelope envelope, out ReadOnlyMemory<byte> body)
        && envelope.Grant is null && (envelope.Kind > CommandKind.SessionCommand || _machine.CanApply(body));

    /// <inheritdoc/>
    public bool AddsData(ReadOnlyMemory<byte> command) => BodyOf(command) is { } body && _machine.AddsData(body);

    /// <inheritdoc/>
    public bool AddsKeys(ReadOnlyMemory<byte> command) => BodyOf(command) is { } body && _machine.AddsKeys(body);

    /// <inheritdoc/>
    public bool ReadsDisk(ReadOnlyMemory<byte> command) =>
        BodyOf(command) is { } body && (_machine.ReadsDisk(body) || RepeatsResultOnDisk(command));

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
        Apply(context, command.ToArray().AsMemory(), result);

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        _sessions.BeginEntry(context.Timestamp);
        if (StampHeader.LengthIn(command.Span) is > 0 and int length)
        {
            ApplyStamped(context, new(command.Span), command[length..], result);
        }
        else
        {
            ApplyUnstamped(context, command, result);
        }

        _appliedIndex = context.Id.Index.Value;
    }

    /// <inheritdoc/>
    public void Publish()
    {
        Volatile.Write(ref _publishedIndex, _appliedIndex);
        _machine.Publish();
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        byte[] kept = attachment.ToArray();
        List<(int At, LargeResult Result)> large = [];
        ReadOnlyMemory<byte> rest = WithSessions(attachment, _sessions, _grant, large, Deduplicator.Table);
        _machine.Attachment?.InsertIntoNext(large);
        IBackgroundWork work = _machine.CaptureCheckpoint(id, rest);
        _checkpointRecentBytes = Deduplicator.Table.Bytes;
        (_newBytes, _writingBytes) = (0, large.Sum(each => each.Result.Bytes?.LongLength ?? 0));
        return new StagedWork($"The checkpoint of entry {id}", work.Run, () =>
        {
            work.Completed();
            (_attachment, _writingBytes) = (kept, 0);
        });
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes)
    {
        if (_machine.Attachment is not { } store)
        {
            return _machine.CaptureExport(id, WithSessions(attachment), path, reserveBytes);
        }

        // Every group may have an export waiting, so large results are read only when it runs.
        List<(int At, LargeResult Result)> large = [];
        ReadOnlyMemory<byte> rest = WithSessions(attachment, _sessions, _grant, large, Deduplicator.Table);
        long bytes = rest.Length + large.Sum(each => (long)each.Result.Length);
        IBackgroundWork work = _machine.CaptureLazyExport(id, store.InsertLater(rest, large), path, reserveBytes);
        Action run = InTurn(() =>
        {
            Turn?.Count(bytes);
            work.Run();
        });
        return new StagedWork($"The export of entry {id}", run, work.Completed);
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null)
    {
        // Read before anything is changed: sessions that can't be read must not become durable.
        ClientSessionTable sessions = _sessions;
        ReadOnlyMemory<byte> attachment = _attachment;
        DropGrant? grant = null;
        RecentWrites recent = Deduplicator.Table;
        IBackgroundWork work = _machine.CaptureInstall(path, (id, stored) =>
        {
            Turn?.Count(stored.Length);
            sessions = ReadAttachment(id, stored, _limits, out attachment, out recent);
            grant = ReadGrant(stored);
            check?.Invoke(id, attachment);
        });
        return new StagedWork($"The installation of {path}", InTurn(work.Run), () =>
        {
            work.Completed();
            _sessions = sessions;
            (_attachment, _newBytes, _writingBytes) = (attachment, 0, 0);
            _grant = grant;
            (Deduplicator.Table, _checkpointRecentBytes) = (recent, recent.Bytes);
            _appliedIndex = _machine.CheckpointId.Index.Value;
            Volatile.Write(ref _publishedIndex, _appliedIndex);
        });
    }

    /// <inheritdoc/>
    public void Dispose() => _machine.Dispose();

    // Null for what never reaches the machine: opening or closing a session, or an unreadable entry.
    private static ReadOnlyMemory<byte>? BodyOf(ReadOnlyMemory<byte> command)
    {
        command = StampHeader.Skip(command);
        if (command.Span.StartsWith(CommandEnvelope.Plain))
        {
            return command[CommandEnvelope.Plain.Length..];
        }

        if (CommandEnvelope.TryReadKnown(command, out CommandEnvelope envelope, out ReadOnlyMemory<byte> body)
            && envelope.Kind <= CommandKind.SessionCommand)
        {
            return body;
        }

        return null;
    }

    private void EraseResults()
    {
        _sessions.EraseResults(WriteDeduplicator.MaxShortBytes);
        Deduplicator.Table.EraseResults();
    }

    private Action InTurn(Action work) => Turn is { } turn ? () => turn.Run(work) : work;

    private bool RepeatsResultOnDisk(ReadOnlyMemory<byte> command) => _sessions.LargeBytes > 0
        && CommandEnvelope.TryReadKnown(command, out CommandEnvelope envelope, out _)
        && _sessions.IsOnDisk(envelope.Request);

    private void ApplyStamped(
        in ApplyContext context, StampHeader stamps, ReadOnlyMemory<byte> payload, IBufferWriter<byte> result)
    {
        if (!Deduplicator.Admit(stamps, payload.Span, result))
        {
            return;
        }

        if (result is IResultWriter readable)
        {
            ApplyUnstamped(context, payload, result);
            Deduplicator.Record(context, stamps, payload.Span, readable.Written);
            return;
        }

        ArrayBufferWriter<byte> copy = new();
        ApplyUnstamped(context, payload, copy);
        Deduplicator.Record(context, stamps, payload.Span, copy.WrittenSpan);
        result.Write(copy.WrittenSpan);
    }

    private void ApplyUnstamped(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        if (command.Span.StartsWith(CommandEnvelope.Plain))
        {
            ApplyPlain(context, command[CommandEnvelope.Plain.Length..], result);
        }
        else if (StampHeader.ReadForget(command.Span) is long through)
        {
            Deduplicator.Table.Forget(through);
            CommandResult.Write(CommandResultCode.Applied, result);
        }
        else
        {
            ApplyAny(context, command, result);
        }
    }

    private void ApplyPlain(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        CommandResult.Write(CommandResultCode.Applied, result);
        _machine.Apply(context, command, result);
    }

    private void ApplyAny(in ApplyContext context, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        if (!CommandEnvelope.TryRead(command, out CommandEnvelope envelope, out ReadOnlyMemory<byte> body))
        {
            CommandResult.Write(CommandResultCode.Malformed, result);
            return;
        }

        switch (envelope.Kind)
        {
            case CommandKind.Command:
                ApplyPlain(context, body, result);
                break;
            case CommandKind.SessionCommand:
                ApplyOnce(context, envelope, body, result);
                _result = _result.Capacity > MaxKeptBufferBytes ? new() : _result;
                break;
            case CommandKind.OpenSession or CommandKind.OpenBoundSession:
                long id = envelope.Request.IsNone ? IdBase + context.Id.Index.Value : envelope.Request.SessionId;
                bool isOpened = _sessions.TryOpen(id, envelope.TimeoutMilliseconds, context.Timestamp);
                CommandResult.Write(isOpened ? CommandResultCode.SessionOpened : CommandResultCode.SessionsFull,
                    result);
                break;
            case CommandKind.GrantDrop:
                _grant ??= envelope.Grant;
                CommandResult.Write(CommandResultCode.Applied, result);
                break;
            case CommandKind.EndDrop:
                _grant = _grant == envelope.Grant ? null : _grant;
                CommandResult.Write(CommandResultCode.Applied, result);
                break;
            default:
                bool isClosed = _sessions.TryClose(envelope.Request.SessionId, context.Timestamp);
                CommandResult.Write(isClosed ? CommandResultCode.SessionClosed : CommandResultCode.SessionExpired,
                    result);
                break;
        }
    }

    private void ApplyOnce(
        in ApplyContext context, in CommandEnvelope envelope, ReadOnlyMemory<byte> command, IBufferWriter<byte> result)
    {
        RequestId request = envelope.Request;

        // Tells a retry from another command under the same number. Any writer may use a session that is not
        // bound. The hash is part of the format and does not withstand forgers: see docs/secure/access-policy.md.
        UInt128 hash = XxHash128.HashToUInt128(command.Span);
        _result.ResetWrittenCount();
        switch (_sessions.Judge(request, hash, context.Timestamp, out StoredResult stored))
        {
            case SessionVerdict.Execute when !envelope.IsChained || IsInTurn(request):
                _machine.Apply(context, command, _result);
                byte[] kept = _result.WrittenSpan.ToArray();
                stored = new StoredResult(request.Sequence, hash, context.Id, context.Timestamp, kept);
                if (kept.Length >= LargeResult.MinBytes && _machine.Attachment is { } store)
                {
                    stored = stored with { Result = default, Large = new(store, kept.Length) { Bytes = kept } };
                    _newBytes += kept.Length;
                }

                _sessions.Store(request.SessionId, stored);
                CommandResult.Write(CommandResultCode.Applied, result);
                result.Write(kept);
                if (envelope.IsChained)
                {
                    _machine.OnChained(request);
                }

                break;
            case var _ when _machine.TryRefuse(command.Span, _result):
                // Comes before a replay: sessions outlast a failback, which may have discarded the stored write.
                CommandResult.Write(CommandResultCode.Applied, result);
                result.Write(_result.WrittenSpan);
                break;
            case SessionVerdict.Replay when stored.IsErased:
                CommandResult.Write(CommandResultCode.ResultWithheld, result);
                break;
            case SessionVerdict.Replay:
                CommandResult.WriteReplayed(stored.Id, stored.Timestamp, result);
                result.Write(stored.Read());
                break;
            case SessionVerdict.Expired:
                CommandResult.Write(CommandResultCode.SessionExpired, result);
                break;
            case SessionVerdict.Reused:
                CommandResult.Write(CommandResultCode.SequenceReused, result);
                break;
            case SessionVerdict.Overloaded:
                CommandResult.Write(CommandResultCode.Overloaded, result);
                break;
            default:
                CommandResult.Write(CommandResultCode.SequenceOutOfWindow, result);
                break;
        }
    }

    private bool IsInTurn(RequestId request) => _sessions[request.SessionId] is var session
        && (request.Sequence == session.Floor
            || (session.TryGet(request.Sequence - 1, out StoredResult last) && _machine.IsSuccess(last.Result.Span)));

    private ReadOnlyMemory<byte> WithSessions(ReadOnlyMemory<byte> attachment) =>
        WithSessions(attachment, _sessions, _grant, recent: Deduplicator.Table);

    /// <summary>Adds a session table to a group's attachment. With a list, large results go there instead.</summary>
    public static ReadOnlyMemory<byte> WithSessions(
        ReadOnlyMemory<byte> attachment, ClientSessionTable sessions, DropGrant? grant = null,
        List<(int At, LargeResult Result)>? large = null, RecentWrites? recent = null)
    {
        var buffer = new ArrayBufferWriter<byte>(4096 + attachment.Length + (recent?.Bytes ?? 0));
        var writer = new StrictWriter(buffer);
        if (grant is not null)
        {
            writer.Write(GrantPrefix);
            grant.Write(ref writer);
        }

        if (recent is { IsUnused: false })
        {
            writer.Write(RecentPrefix);
            recent.Write(ref writer);
        }

        writer.Write(AttachmentFormat);
        writer.Write(attachment.Span);
        ClientSessionTableCodec.Write(
            ref writer, sessions, large is null ? null : result => large.Add((buffer.WrittenCount, result)));
        writer.Flush();
        return buffer.WrittenMemory;
    }

    private static DropGrant? ReadGrant(ReadOnlyMemory<byte> stored)
    {
        var reader = new StrictReader(stored);
        return !stored.IsEmpty && reader.ReadByte() == GrantPrefix ? DropGrant.Read(ref reader) : null;
    }

    private ClientSessionTable ReadAttachment(
        LogId id, ReadOnlyMemory<byte> stored, SessionLimits limits, out ReadOnlyMemory<byte> attachment,
        out RecentWrites recent)
    {
        recent = new(limits);
        attachment = default;
        if (stored.IsEmpty)
        {
            return new ClientSessionTable(limits);
        }

        try
        {
            var reader = new StrictReader(stored);
            byte format = reader.ReadByte();
            if (format == GrantPrefix)
            {
                _ = DropGrant.Read(ref reader);
                format = reader.ReadByte();
            }

            if (format == RecentPrefix)
            {
                recent = RecentWrites.Read(ref reader, limits);
                format = reader.ReadByte();
            }

            if (format != AttachmentFormat)
            {
                throw new NewerFormatException(
                    $"Checkpoint {id} has attachment format {format}; this release supports format {AttachmentFormat}. "
                    + "Upgrade this node.");
            }

            attachment = reader.TryReadNil() ? default : reader.ReadBytesArray();
            ClientSessionTable table = ClientSessionTableCodec.Read(ref reader, limits, _machine.Attachment);
            return reader.End
                ? table
                : throw new ReplicationException(
                    $"Checkpoint {id} has an attachment with trailing bytes.");
        }
        catch (MessagePackSerializationException e)
        {
            throw new ReplicationException(
                $"The attachment of checkpoint {id} can't be read: {e.Message}", e);
        }
    }
}
