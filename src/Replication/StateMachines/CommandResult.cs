using System.Buffers;
using System.Runtime.CompilerServices;
using Replication.Codecs;

namespace Replication.StateMachines;

/// <summary>What became of an entry's payload: the first byte of what goes back to the proposer.</summary>
internal enum CommandResultCode : byte
{
    /// <summary>Executed by this entry; the machine's result follows.</summary>
    Applied = 0,

    /// <summary>Executed by an earlier entry; its term, index and timestamp follow, then the machine's
    /// result.</summary>
    Replayed = 1,

    /// <summary>The session is open; the entry's index is its number.</summary>
    SessionOpened = 2,

    /// <summary>The session is closed.</summary>
    SessionClosed = 3,

    /// <summary>Not executed: the session is unknown or expired.</summary>
    SessionExpired = 4,

    /// <summary>Not executed: the sequence was used for another command.</summary>
    SequenceReused = 5,

    /// <summary>Not executed: the sequence is outside the session's window.</summary>
    SequenceOutOfWindow = 6,

    /// <summary>Not opened: the group has as many sessions as it may.</summary>
    SessionsFull = 7,

    /// <summary>Not executed: the group holds too many unacknowledged results.</summary>
    Overloaded = 8,

    /// <summary>Not executed: the payload is not one.</summary>
    Malformed = 9,

    /// <summary>An earlier attempt executed the stamped write. Its term, index, timestamp and whole result follow.
    /// The proposing node resolves this code and the next two, so callers never see them.</summary>
    Repeated = 10,

    /// <summary>Not executed: a stamp is from another history, or may have been executed before.</summary>
    StampRefused = 11,

    /// <summary>An earlier attempt executed it. The result is gone, or is for another principal or command.</summary>
    ResultWithheld = 12,
}

/// <summary>The result of a committed entry, as <see cref="SessionedStateMachine"/> frames it.</summary>
internal readonly record struct CommandResult
{
    /// <summary>Gets what became of it.</summary>
    public CommandResultCode Code { get; private init; }

    /// <summary>Gets the entry that executed it.</summary>
    public LogId Id { get; private init; }

    /// <summary>Gets log time of that entry.</summary>
    public HybridTimestamp Timestamp { get; private init; }

    /// <summary>Gets what the machine returned.</summary>
    public ReadOnlyMemory<byte> Body { get; private init; }

    /// <summary>Gets whether the command was executed, by this entry or before.</summary>
    public bool IsApplied => Code <= CommandResultCode.Replayed;

    /// <summary>Gets why it was not executed.</summary>
    public RejectReason Reason => Code switch
    {
        CommandResultCode.SessionExpired => RejectReason.SessionExpired,
        CommandResultCode.SequenceReused => RejectReason.SequenceReused,
        CommandResultCode.SequenceOutOfWindow => RejectReason.SequenceOutOfWindow,
        CommandResultCode.SessionsFull => RejectReason.SessionsFull,
        CommandResultCode.Overloaded => RejectReason.Overloaded,
        _ => RejectReason.None,
    };

    /// <summary>Reads the result of a committed proposal.</summary>
    /// <exception cref="ReplicationException">It is not one, or the group found the payload malformed.</exception>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static CommandResult Read(in ProposalCompletion completion)
    {
        if (completion.Result.Span is not [< (byte)CommandResultCode.Malformed and byte code, ..])
        {
            throw Unreadable(completion);
        }

        (LogId id, HybridTimestamp timestamp, int headBytes) = (completion.Id, completion.Timestamp, 1);
        if (code == (byte)CommandResultCode.Replayed)
        {
            (id, timestamp, headBytes) = ReadReplayed(completion.Result);
        }

        return new CommandResult
        {
            Code = (CommandResultCode)code,
            Id = id,
            Timestamp = timestamp,
            Body = completion.Result[headBytes..],
        };
    }

    /// <summary>Writes a result that has no more to it than its code.</summary>
    public static void Write(CommandResultCode code, IBufferWriter<byte> destination)
    {
        destination.GetSpan(1)[0] = (byte)code;
        destination.Advance(1);
    }

    /// <summary>Writes the head of an earlier entry's result.</summary>
    public static void WriteReplayed(
        LogId id, HybridTimestamp timestamp, IBufferWriter<byte> destination,
        CommandResultCode code = CommandResultCode.Replayed)
    {
        Write(code, destination);
        var writer = new StrictWriter(destination);
        writer.Write(id.Term.Value);
        writer.Write(id.Index.Value);
        writer.Write(timestamp.Value);
        writer.Flush();
    }

    /// <summary>Gets the completion of the attempt that a <see cref="CommandResultCode.Repeated"/> result names. That
    /// entry comes earlier in the log, so it has at least the same copies.</summary>
    public static ProposalCompletion OriginalOf(in ProposalCompletion repeated)
    {
        (LogId id, HybridTimestamp timestamp, int headBytes) = ReadReplayed(repeated.Result);
        return repeated with { Id = id, Timestamp = timestamp, Result = repeated.Result[headBytes..] };
    }

    private static (LogId Id, HybridTimestamp Timestamp, int HeadBytes) ReadReplayed(ReadOnlyMemory<byte> result)
    {
        var reader = new StrictReader(result[1..]);
        var id = new LogId(new Term(reader.ReadInt64()), new LogIndex(reader.ReadInt64()));
        return (id, new HybridTimestamp(reader.ReadInt64()), 1 + (int)reader.Consumed);
    }

    private static ReplicationException Unreadable(in ProposalCompletion completion) => new(
        completion.Result.Span is [(byte)CommandResultCode.Malformed, ..]
            ? $"The group could not read the command of entry {completion.Id} and did not execute it."
            : $"Entry {completion.Id} has an invalid result of {completion.Result.Length} bytes.");
}
