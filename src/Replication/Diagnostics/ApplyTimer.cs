using System.Diagnostics;

namespace Replication.Diagnostics;

/// <summary>Times one group's batches of entries, which may take several turns. It reads no clock unless somebody
/// listens, and nothing depends on its result, so stepped code may use it.</summary>
internal struct ApplyTimer
{
    private long _startedAt;

    /// <summary>Starts, unless it is running.</summary>
    public void Start(ReplicationMetrics metrics)
    {
        if (_startedAt == 0 && metrics.IsApplyDurationEnabled)
        {
            _startedAt = Stopwatch.GetTimestamp();
        }
    }

    public void Stop(ReplicationMetrics metrics, string group)
    {
        if (_startedAt != 0)
        {
            metrics.Applied(Stopwatch.GetElapsedTime(_startedAt), group);
            _startedAt = 0;
        }
    }
}
