using System.Collections.ObjectModel;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>A record of a replicated log.</summary>
public readonly record struct LogRecord
{
    /// <summary>Gets its position, from 1.</summary>
    public long Position { get; init; }

    /// <summary>Gets its log time.</summary>
    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets its bytes.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>Gets its headers; empty if it has none.</summary>
    public IReadOnlyDictionary<string, string> Headers
    {
        get => field ?? ReadOnlyDictionary<string, string>.Empty;
        init => field = value is { Count: > 0 } ? value : null;
    }

    /// <summary>Gets the id of the history in which it was appended; 0 if the log has none.</summary>
    public long HistoryId { get; init; }

    /// <summary>Gets what a consumer saves to continue after this record.</summary>
    public LogCursor Cursor => new(HistoryId, Position, Timestamp);
}

/// <summary>The result of an append or a trim.</summary>
public readonly record struct LogAppendResult
{
    /// <summary>Gets the outcome.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets more about a failure, such as a refused connection or a silent standby; or null.</summary>
    public string? Detail { get; internal init; }

    /// <summary>Gets the leader that the responding node knows; <c>NodeId.None</c> if it knows none.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the write's entry in the Raft log. For an indeterminate write, it is the entry that may commit, or
    /// zero if unknown.</summary>
    public LogId Id { get; init; }

    /// <summary>Gets how many voters with data had flushed a committed write when it was acknowledged; 0 if the
    /// responding node was no longer the leader.</summary>
    public int DataCopies { get; init; }

    /// <inheritdoc cref="TransactionResult.Durability"/>
    public WriteDurability Durability { get; init; }

    /// <summary>Gets the record's position if it was committed. For a trim, it is the first position kept.</summary>
    public long Position { get; init; }

    /// <summary>Gets the log's history id, for a batch that was committed or whose condition failed.</summary>
    public long HistoryId { get; init; }

    /// <summary>Gets, for a batch that expected an earlier history, the last position that survived from it.</summary>
    internal long KeptThrough { get; init; }

    /// <summary>Gets whether <see cref="LogAppendCondition.IsChained"/> reached a log that enforces it.</summary>
    internal bool IsChained { get; init; }

    /// <summary>Gets the node's largest record value, if the result <see cref="IsChained"/>; 0 if unknown.</summary>
    internal int MaxRecordBytes { get; init; }
}
