namespace Replication;

/// <summary>Work that one instance of a service does at the times of a cron expression.</summary>
public interface IScheduledJob
{
    /// <summary>Does the work of one occurrence. After an exception or an interruption, it runs again with the same
    /// <paramref name="scheduledAt"/>, so make its effects safe to repeat.</summary>
    /// <param name="scheduledAt">The time of the occurrence, with the offset of the job's time zone.</param>
    /// <param name="held">The job's lock, which the host releases. A paused instance can outlive it, so protect writes
    /// with its <see cref="LockHandle.Guard"/> or <see cref="LockHandle.FencingToken"/>.</param>
    /// <param name="cancellationToken">Canceled when the lock is lost or the host stops. The run then counts as
    /// interrupted, even if it returns.</param>
    Task RunAsync(DateTimeOffset scheduledAt, LockHandle held, CancellationToken cancellationToken);
}
