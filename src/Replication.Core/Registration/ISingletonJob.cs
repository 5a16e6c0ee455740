namespace Replication;

/// <summary>Work that one instance of a service does at a time.</summary>
public interface ISingletonJob
{
    /// <summary>Does the work. After an exception it runs again, on this instance or another.</summary>
    /// <param name="held">The job's lock, which the host releases. A paused instance can outlive it, so protect writes
    /// with its <see cref="LockHandle.Guard"/> or <see cref="LockHandle.FencingToken"/>.</param>
    /// <param name="cancellationToken">Canceled when the lock is lost or the host stops.</param>
    Task RunAsync(LockHandle held, CancellationToken cancellationToken);
}
