namespace Replication;

/// <summary>A record to append.</summary>
/// <param name="Value">Its bytes: at least one, and at most 1 MiB by default.</param>
/// <param name="Headers">Optional headers, within <see cref="LogLimits"/>. Names are case-sensitive.</param>
public readonly record struct LogMessage(
    ReadOnlyMemory<byte> Value, IReadOnlyDictionary<string, string>? Headers = null);

/// <summary>The conditions of an append. The default value has none.</summary>
public readonly record struct LogAppendCondition
{
    /// <summary>Gets the position that the first record must get: the last position plus 1. Null for any.</summary>
    public long? ExpectedPosition { get; init; }

    /// <summary>Gets the <see cref="LogInfo.HistoryId"/> that the log must have; null for any. A promotion, a restore
    /// and a recovery change it.</summary>
    public long? ExpectedHistoryId { get; init; }

    /// <summary>Gets whether the previous request of the session must have succeeded, unless it is acknowledged. Rely
    /// on it only in a history in which a result was <see cref="LogAppendResult.IsChained"/>.</summary>
    internal bool IsChained { get; init; }
}
