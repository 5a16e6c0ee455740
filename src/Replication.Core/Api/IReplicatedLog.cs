namespace Replication;

/// <summary>A replicated log, embedded or remote. Positions start at 1 and have no gaps. Thread-safe.</summary>
/// <remarks>A <c>Try…Async</c> method returns a rejected or indeterminate write as a result, which the caller must
/// check. Its counterpart in <see cref="ReplicatedLogExtensions"/>, such as <c>AppendAsync</c>, throws instead.
/// Cancelling a write does not undo it. The standby of a link throws <see cref="NotPrimaryException"/> for
/// writes and linearizable reads.</remarks>
public interface IReplicatedLog
{
    /// <summary>Gets the name of the log.</summary>
    string Name { get; }

    /// <summary>Gets a view whose writes use a durability level, in place of any earlier level or rule.</summary>
    /// <remarks>A write that names an unknown link throws <see cref="KeyValueStoreException"/> and has no effect.
    /// </remarks>
    IReplicatedLog WithDurability(WriteDurability durability);

    /// <summary>Appends a record, which is copied before the call returns.</summary>
    /// <returns>The outcome and, if committed, the record's position.</returns>
    /// <exception cref="ArgumentException">The record is empty or too large (over 1 MiB by default).</exception>
    ValueTask<LogAppendResult> TryAppendAsync(
        ReadOnlyMemory<byte> record, RequestId request = default, CancellationToken cancellationToken = default);

    /// <summary>Reads from a position to the end that the log has when the enumeration starts.</summary>
    /// <exception cref="LogTrimmedException">The next record was trimmed.</exception>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
    IAsyncEnumerable<LogRecord> ReadAsync(
        long from, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Reads from a position, which may lie beyond the end, and follows new records until cancelled.</summary>
    /// <exception cref="LogTrimmedException">The next record was trimmed.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: a record that it has passed was lost.</exception>
    IAsyncEnumerable<LogRecord> SubscribeAsync(long from, CancellationToken cancellationToken = default);

    /// <summary>Reads from after a saved <see cref="LogRecord.Cursor"/> to the current end of the log.</summary>
    /// <exception cref="LogTrimmedException">The next record was trimmed.</exception>
    /// <exception cref="KeyValueStoreException">SessionLost: the cursor is not in this log's history.</exception>
    IAsyncEnumerable<LogRecord> ReadAfterAsync(
        LogCursor cursor, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Follows the records after a saved <see cref="LogRecord.Cursor"/> until cancelled.</summary>
    /// <inheritdoc cref="ReadAfterAsync" path="/exception"/>
    IAsyncEnumerable<LogRecord> SubscribeAfterAsync(LogCursor cursor, CancellationToken cancellationToken = default);

    /// <summary>Removes all records before a position.</summary>
    /// <returns>The outcome and, if committed, the first position kept.</returns>
    ValueTask<LogAppendResult> TryTrimAsync(
        long before, RequestId request = default, CancellationToken cancellationToken = default);

    /// <summary>Appends records at consecutive positions, all or none. They are copied before the call returns.
    /// </summary>
    /// <returns>The outcome and, if committed, the first record's position. If a condition fails, the outcome is
    /// ConditionFailed, with the next free position and the current history id. In another history, an earlier
    /// attempt of the same request may still have been committed.</returns>
    /// <exception cref="ArgumentException">The batch is empty or exceeds <see cref="LogLimits"/>.</exception>
    ValueTask<LogAppendResult> TryAppendBatchAsync(
        IReadOnlyList<LogMessage> records, LogAppendCondition condition = default, RequestId request = default,
        CancellationToken cancellationToken = default);

    /// <summary>Gets the log's bounds, size, retention and consumers.</summary>
    /// <exception cref="QuorumUnavailableException">The level cannot be met now. Safe to retry.</exception>
    ValueTask<LogInfo> GetInfoAsync(
        ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Finds the cursor before a start, for <see cref="ReadAfterAsync"/> and
    /// <see cref="SubscribeAfterAsync"/>.</summary>
    /// <exception cref="LogTrimmedException">The position was trimmed.</exception>
    /// <exception cref="ArgumentException">The position lies beyond the next free one.</exception>
    ValueTask<LogCursor> SeekAsync(
        LogStart start, ReadConsistency consistency = default, CancellationToken cancellationToken = default);

    /// <summary>Replaces the retention policy.</summary>
    /// <exception cref="WriteFailedException">The write was rejected, or its outcome is unknown.</exception>
    ValueTask SetRetentionAsync(LogRetention retention, CancellationToken cancellationToken = default);

    /// <summary>Makes an instance the active one of a named consumer, which is created if needed. Safe to retry.
    /// </summary>
    /// <param name="name">The consumer's name.</param>
    /// <param name="instance">A name that no other running instance uses.</param>
    /// <param name="timeout">How long after the last commit another instance may take over: 1 s to 1 day.</param>
    /// <param name="start">Where a new consumer starts.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The claim; null if another instance is active.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    ValueTask<LogConsumerClaim?> ClaimConsumerAsync(
        string name, string instance, TimeSpan timeout, LogStart start = default,
        CancellationToken cancellationToken = default);

    /// <summary>Stores a consumer's progress, and renews or releases the claim. An older cursor than the stored one
    /// does not move it back. Safe to retry.</summary>
    /// <returns>False if the claim has ended; then nothing was stored.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    ValueTask<bool> CommitConsumerAsync(
        LogConsumerClaim claim, LogCursor cursor, bool release = false,
        CancellationToken cancellationToken = default);

    /// <summary>Moves a consumer to a start, and ends its claim.</summary>
    /// <returns>False if there is no such consumer.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    ValueTask<bool> ResetConsumerAsync(string name, LogStart start, CancellationToken cancellationToken = default);

    /// <summary>Deletes a consumer, and ends its claim.</summary>
    /// <returns>False if there is no such consumer.</returns>
    /// <inheritdoc cref="SetRetentionAsync" path="/exception"/>
    ValueTask<bool> DeleteConsumerAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Opens a session. A write that is retried with one of its request ids is executed once.</summary>
    /// <param name="timeout">The idle time after which it expires, 1 s to 365 days; null for the default.</param>
    /// <param name="cancellationToken">Ends the wait. An unused session expires by itself.</param>
    /// <exception cref="ReplicationException">No session could be opened now.</exception>
    ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default);

    /// <summary>Closes a session. Later writes with its request ids are rejected.</summary>
    /// <returns>Whether this call is known to have closed it.</returns>
    ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken = default);
}
