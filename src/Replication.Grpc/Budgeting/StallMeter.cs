namespace Replication.Grpc.Budgeting;

/// <summary>Tells from regular checks whether a transfer has stalled, or keeps others waiting for too long.</summary>
internal struct StallMeter
{
    /// <summary>Two seconds.</summary>
    public const int MaxChecks = 4;

    /// <summary>Ten seconds.</summary>
    public const int MaxBlockingChecks = 20;

    private const int MinProgressBytes = 64 << 10;

    private long _goal;
    private long _end;
    private int _checks;
    private int _blockingChecks;

    /// <summary>Gets whether others have waited too long for the same data, however steadily it moves.</summary>
    public readonly bool IsOverdue => _blockingChecks >= MaxBlockingChecks;

    /// <summary>Counts the checks during which the transfer has neither finished nor moved 64 KiB.</summary>
    /// <param name="done">The bytes transferred so far.</param>
    /// <param name="pending">The bytes that wait for the client.</param>
    /// <param name="othersWait">Whether a call waits for memory.</param>
    public int Check(long done, long pending, bool othersWait)
    {
        (_end, _blockingChecks) = pending <= 0 || done >= _end
            ? (done + pending, 0)
            : (_end, _blockingChecks + (othersWait ? 1 : 0));
        (_goal, _checks) = pending <= 0 || done >= _goal
            ? (done + Math.Min(pending, MinProgressBytes), 0)
            : (_goal, _checks + 1);
        return _checks;
    }
}
