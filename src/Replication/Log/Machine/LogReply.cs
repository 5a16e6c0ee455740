using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Log.Links;
using Replication.StateMachines;

namespace Replication.Log.Machine;

/// <summary>The result of a log's command, in MessagePack: the status and the position; if the log has a head, its
/// history id and last position; for a granted claim, its generation and cursor; and for a batch that expected an
/// earlier history, where that ended.</summary>
internal readonly record struct LogReply(LogStatus Status, long Position = 0)
{
    /// <inheritdoc cref="LogAppendResult.KeptThrough"/>
    public long KeptThrough { get; init; }

    public long Generation { get; init; }

    public LogCursor Cursor { get; init; }

    /// <summary>Gets how the proposal ended. The other members are set only if the command was executed.</summary>
    public LogAppendResult Result { get; init; }

    /// <summary>Gets what a standby must reach to have the write. Every copy has those from before the first link.
    /// </summary>
    public StorePosition Reached { get; private init; }

    /// <exception cref="MessagePackSerializationException">It is not the result of a log.</exception>
    public static LogReply Read(in ProposalCompletion completion)
    {
        LogAppendResult undone = new()
        {
            Outcome = completion.Outcome,
            Reason = completion.Reason,
            Leader = completion.Leader,
            Id = completion.Id,
        };
        if (completion.Outcome != WriteOutcome.Committed)
        {
            return new() { Result = undone };
        }

        CommandResult result = CommandResult.Read(completion);
        if (!result.IsApplied)
        {
            return new() { Result = undone with { Outcome = WriteOutcome.Rejected, Reason = result.Reason } };
        }

        StrictReader reader = new(result.Body);
        (LogStatus status, long position) = ((LogStatus)reader.ReadByte(), reader.ReadInt64());
        StorePosition reached = reader.End ? default : new(0, reader.ReadInt64(), reader.ReadInt64(), result.Timestamp);
        long keptThrough = status == LogStatus.ConditionFailed && !reader.End ? reader.ReadInt64() : 0;
        return new(status, position)
        {
            Reached = reached,
            Generation = reader.End ? 0 : reader.ReadInt64(),
            Cursor = reader.End ? default : LogSettings.ReadCursor(ref reader),
            Result = undone with
            {
                Outcome = status == LogStatus.Done ? WriteOutcome.Committed : WriteOutcome.ConditionFailed,
                Id = result.Id,
                DataCopies = completion.DataCopies,
                Position = position,
                HistoryId = reached.HistoryId,
                KeptThrough = keptThrough,
            },
        };
    }

    public void Write(IBufferWriter<byte> destination, LogHead? head)
    {
        StrictWriter writer = new(destination);
        writer.Write((byte)Status);
        writer.Write(Position);
        if (head is not null)
        {
            writer.Write(head.HistoryId);
            writer.Write(head.Revision);
        }

        if (KeptThrough != 0)
        {
            writer.Write(KeptThrough);
        }

        if (Generation != 0)
        {
            writer.Write(Generation);
            LogSettings.Write(ref writer, Cursor);
        }

        writer.Flush();
    }
}
