using MessagePack;
using Replication.Codecs;
using Replication.Sessions;

namespace Replication.StateMachines;

/// <summary>What an entry's payload asks for. Numbers are part of the log's format.</summary>
internal enum CommandKind : byte
{
    /// <summary>A command for the state machine, executed as often as it is committed.</summary>
    Command = 1,

    /// <summary>A command with a request id, executed once.</summary>
    SessionCommand = 2,

    /// <summary>A client session is opened; its number is the entry's index.</summary>
    OpenSession = 3,

    /// <summary>A client session is given up.</summary>
    CloseSession = 4,

    /// <summary>A client session is opened under a number that its proposer chose. Only in format 4.</summary>
    OpenBoundSession = 5,

    /// <summary>A member gets the <see cref="DropGrant"/>, unless one is out. Only in format 5.</summary>
    GrantDrop = 6,

    /// <summary>The named <see cref="DropGrant"/> ends. Only in format 5.</summary>
    EndDrop = 7,

    /// <summary>A <see cref="StampHeader"/> in front of another payload. Only in format 5.</summary>
    Stamped = 8,

    /// <summary>Drops old <see cref="RecentWrites"/>. Only in format 5.</summary>
    ForgetWrites = 9,

    /// <summary>The stored kind of a <see cref="SessionCommand"/> that <see cref="CommandEnvelope.IsChained"/>. Only in
    /// format 5.</summary>
    ChainedCommand = 10,
}

/// <summary>The head of an entry's payload: the format's number, the kind, the kind's fields, all as MessagePack; then
/// the command, raw.</summary>
internal readonly record struct CommandEnvelope
{
    /// <summary>The first byte of a payload.</summary>
    public const byte Format = 1;

    /// <summary>The first byte for a kind that release 0.2 lacks. It would skip such a kind in format 1.</summary>
    public const byte UpgradedFormat = 4;

    /// <summary>The first byte for a kind that release 0.3 lacks.</summary>
    public const byte RecordedFormat = 5;

    /// <summary>Gets the bytes of the most common one: that of a command without a request id.</summary>
    public static ReadOnlySpan<byte> Plain => [Format, (byte)CommandKind.Command];

    /// <summary>Gets what is asked for.</summary>
    public CommandKind Kind { get; private init; }

    /// <summary>Gets the request id of a session command; for closing a session its number alone.</summary>
    public RequestId Request { get; private init; }

    /// <summary>Gets whether a session command executes only if the previous sequence has succeeded or is
    /// acknowledged.</summary>
    public bool IsChained { get; init; }

    /// <summary>Gets the timeout of a session to be opened.</summary>
    public long TimeoutMilliseconds { get; private init; }

    /// <summary>Gets the grant that begins or ends.</summary>
    public DropGrant? Grant { get; private init; }

    public static CommandEnvelope ForGrant(CommandKind kind, DropGrant grant) => new() { Kind = kind, Grant = grant };

    public static CommandEnvelope ForCommand(RequestId request) => request.IsNone
        ? new CommandEnvelope { Kind = CommandKind.Command }
        : new CommandEnvelope { Kind = CommandKind.SessionCommand, Request = request };

    public static CommandEnvelope ForOpening(TimeSpan timeout) =>
        new() { Kind = CommandKind.OpenSession, TimeoutMilliseconds = (long)timeout.TotalMilliseconds };

    public static CommandEnvelope ForOpening(TimeSpan timeout, long sessionId) =>
        ForOpening(timeout) with { Kind = CommandKind.OpenBoundSession, Request = new RequestId(sessionId, 0, 0) };

    public static CommandEnvelope ForClosing(long sessionId) =>
        new() { Kind = CommandKind.CloseSession, Request = new RequestId(sessionId, 0, 0) };

    /// <summary>Reads the head of a payload that may be of a newer release.</summary>
    /// <returns>False if it is malformed or newer.</returns>
    public static bool TryReadKnown(
        ReadOnlyMemory<byte> payload, out CommandEnvelope envelope, out ReadOnlyMemory<byte> command)
    {
        envelope = default;
        command = default;
        return StampHeader.Skip(payload).Span is [Format or UpgradedFormat or RecordedFormat, ..]
            && TryRead(payload, out envelope, out command);
    }

    /// <summary>Reads the head of a payload, after its stamps if it has any.</summary>
    /// <param name="payload">The payload.</param>
    /// <param name="envelope">The head.</param>
    /// <param name="command">The command behind it: part of the payload.</param>
    /// <returns>False if it is malformed, which every replica finds alike.</returns>
    /// <exception cref="NewerFormatException">A newer release wrote it.</exception>
    public static bool TryRead(
        ReadOnlyMemory<byte> payload, out CommandEnvelope envelope, out ReadOnlyMemory<byte> command)
    {
        envelope = default;
        command = default;
        payload = StampHeader.Skip(payload);
        if (payload.Span.StartsWith(Plain))
        {
            (envelope, command) = (new() { Kind = CommandKind.Command }, payload[Plain.Length..]);
            return true;
        }

        if (payload.IsEmpty || payload.Span[0] is 0 or > MessagePackCode.MaxFixInt)
        {
            return false;
        }

        if (payload.Span[0] is not (Format or UpgradedFormat or RecordedFormat))
        {
            throw new NewerFormatException(
                $"An entry has payload format {payload.Span[0]}; this release supports formats {Format}, "
                + $"{UpgradedFormat} and {RecordedFormat}. Upgrade this node.");
        }

        try
        {
            var reader = new StrictReader(payload[1..]);
            envelope = ReadFields(ref reader);
            command = payload[(1 + (int)reader.Consumed)..];
        }
        catch (MessagePackSerializationException)
        {
            return false;
        }

        return envelope.IsValid && payload.Span[0] == envelope.OwnFormat
            && (envelope.Kind <= CommandKind.SessionCommand || command.IsEmpty);
    }

    /// <summary>Gets how many bytes <see cref="Write"/> takes.</summary>
    public int SizeBytes() => 2 + Kind switch
    {
        CommandKind.SessionCommand => MessagePackSize.OfInteger(Request.SessionId)
            + MessagePackSize.OfInteger(Request.Sequence) + MessagePackSize.OfInteger(Request.AcknowledgedBelow),
        CommandKind.OpenSession => MessagePackSize.OfInteger(TimeoutMilliseconds),
        CommandKind.CloseSession => MessagePackSize.OfInteger(Request.SessionId),
        CommandKind.OpenBoundSession =>
            MessagePackSize.OfInteger(TimeoutMilliseconds) + MessagePackSize.OfInteger(Request.SessionId),
        _ => Grant?.SizeBytes ?? 0,
    };

    public void Write(ref StrictWriter writer)
    {
        writer.Write(OwnFormat);
        writer.Write((byte)(IsChained ? CommandKind.ChainedCommand : Kind));
        switch (Kind)
        {
            case CommandKind.SessionCommand:
                writer.Write(Request.SessionId);
                writer.Write(Request.Sequence);
                writer.Write(Request.AcknowledgedBelow);
                break;
            case CommandKind.OpenSession:
                writer.Write(TimeoutMilliseconds);
                break;
            case CommandKind.CloseSession:
                writer.Write(Request.SessionId);
                break;
            case CommandKind.OpenBoundSession:
                writer.Write(TimeoutMilliseconds);
                writer.Write(Request.SessionId);
                break;
            default:
                Grant?.Write(ref writer);
                break;
        }
    }

    /// <summary>Makes the payload of a command that is already encoded.</summary>
    public byte[] ToPayload(ReadOnlySpan<byte> command)
    {
        if (Kind == CommandKind.Command)
        {
            return [.. Plain, .. command];
        }

        var buffer = new ExactBufferWriter();
        buffer.Begin(checked(SizeBytes() + command.Length));
        var writer = new StrictWriter(buffer);
        Write(ref writer);
        writer.WriteRaw(command);
        writer.Flush();
        return buffer.Take();
    }

    private byte OwnFormat => Grant is not null || IsChained ? RecordedFormat
        : Kind == CommandKind.OpenBoundSession ? UpgradedFormat : Format;

    private bool IsValid => Kind switch
    {
        CommandKind.Command or CommandKind.GrantDrop or CommandKind.EndDrop => true,
        CommandKind.SessionCommand => Request is { SessionId: > 0, Sequence: > 0, AcknowledgedBelow: >= 0 }
            && Request.AcknowledgedBelow <= Request.Sequence,
        CommandKind.OpenSession => TimeoutMilliseconds >= SessionLimits.TimeoutMin.TotalMilliseconds
            && TimeoutMilliseconds <= SessionLimits.TimeoutMax.TotalMilliseconds,
        CommandKind.CloseSession => Request.SessionId > 0,
        CommandKind.OpenBoundSession =>
            Request.SessionId >= RequestId.MinBoundSession && (this with { Kind = CommandKind.OpenSession }).IsValid,
        _ => false,
    };

    private static CommandEnvelope ReadFields(ref StrictReader reader)
    {
        var kind = (CommandKind)reader.ReadByte();
        return kind switch
        {
            CommandKind.SessionCommand or CommandKind.ChainedCommand => new CommandEnvelope
            {
                Kind = CommandKind.SessionCommand,
                IsChained = kind == CommandKind.ChainedCommand,
                Request = new RequestId(reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64()),
            },
            CommandKind.OpenSession => new CommandEnvelope { Kind = kind, TimeoutMilliseconds = reader.ReadInt64() },
            CommandKind.CloseSession =>
                new CommandEnvelope { Kind = kind, Request = new RequestId(reader.ReadInt64(), 0, 0) },
            CommandKind.OpenBoundSession => new CommandEnvelope
            {
                Kind = kind,
                TimeoutMilliseconds = reader.ReadInt64(),
                Request = new RequestId(reader.ReadInt64(), 0, 0),
            },
            CommandKind.GrantDrop or CommandKind.EndDrop => ForGrant(kind, DropGrant.Read(ref reader)),
            _ => new CommandEnvelope { Kind = kind },
        };
    }
}
