namespace Replication;

/// <summary>A guarded write or transaction found that its lock, or the claim of the message that it completes, is no
/// longer held. Nothing was written, and the same guard will not hold again.</summary>
/// <param name="key">The holder's key.</param>
public sealed class LockLostException(string key) : ReplicationException(
    $"The lock with the key '{key}' is no longer held, so nothing was written. Stop the work that it protects, and "
    + "acquire the lock again.")
{
    /// <summary>Gets the <see cref="LockHandle.Key"/> of the lock.</summary>
    public string Key { get; } = key;

    /// <inheritdoc/>
    public override string Message => !IsClaim ? base.Message
        : "The handler no longer has its message, so nothing was written. The message was completed, canceled or given "
            + "to another attempt. Let this end the handler.";

    internal bool IsClaim { get; init; }
}
