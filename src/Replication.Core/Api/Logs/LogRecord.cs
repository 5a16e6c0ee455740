using System.Collections.ObjectModel;
using Replication.Kv;
using Replication.Primitives;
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

/// <summary>How an append or a trim ended.</summary>
public readonly record struct LogAppendResult
{
    /// <summary>Gets the outcome.</summary>
    public WriteOutcome Outcome { get; init; }

    /// <summary>Gets why it was rejected.</summary>
    public RejectReason Reason { get; init; }

    /// <summary>Gets more about a failure, such as a refused connection or a silent standby; or null.</summary>
    public string? Detail { get; internal init; }

    /// <summary>Gets the leader as far as known; none if not.</summary>
    public NodeId Leader { get; init; }

    /// <summary>Gets the entry: where it was committed, or, if indeterminate, where it may stand (zero if
    /// unknown).</summary>
    public LogId Id { get; init; }

    /// <summary>Gets on how many nodes that may lead the entry was known to be durable when it was answered, if
    /// committed; 0 if the node that answered did not lead any more.</summary>
    public int DataCopies { get; init; }

    /// <inheritdoc cref="TransactionResult.Durability"/>
    public WriteDurability Durability { get; init; }

    /// <summary>Gets the record's position if committed; for a trim the first position kept.</summary>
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
