namespace Replication.Groups.Resources;

/// <summary><see cref="RequestMemory"/> refused a reservation.</summary>
internal sealed class RequestMemoryException(string message, bool canRetry) : ReplicationException(message)
{
    /// <summary>Gets whether the reservation would fit on an idle node.</summary>
    public bool CanRetry => canRetry;
}
