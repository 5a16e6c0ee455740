namespace Replication;

/// <summary>The distributed cache has refused an entry because of its quota. The key now has no entry.</summary>
/// <param name="message">Which limit was reached, and what to do.</param>
public sealed class CacheFullException(string message) : ReplicationException(message)
{
    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;
}
