namespace Replication;

/// <summary>A guarded write or transaction found that its lock is no longer held. Nothing was written, and the same
/// guard will not hold again.</summary>
/// <param name="key">The holder's key.</param>
public sealed class LockLostException(string key) : ReplicationException(
    $"The lock with the key '{key}' is no longer held, so nothing was written. Stop the work that it protects, and "
    + "acquire the lock again.")
{
    /// <summary>Gets the <see cref="LockHandle.Key"/> of the lock.</summary>
    public string Key { get; } = key;
}
