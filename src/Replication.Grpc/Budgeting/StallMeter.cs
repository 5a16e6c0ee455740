namespace Replication.Grpc.Budgeting;

/// <summary>Counts the checks during which a transfer has neither finished nor moved 64 KiB.</summary>
internal struct StallMeter
{
    /// <summary>Two seconds.</summary>
    public const int MaxChecks = 4;

    private const int MinProgressBytes = 64 << 10;

    private long _goal;
    private int _checks;

    /// <param name="done">The bytes transferred so far.</param>
    /// <param name="pending">The bytes that wait for the client.</param>
    public int Check(long done, long pending)
    {
        (_goal, _checks) = pending <= 0 || done >= _goal
            ? (done + Math.Min(pending, MinProgressBytes), 0)
            : (_goal, _checks + 1);
        return _checks;
    }
}
