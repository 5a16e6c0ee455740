namespace Replication;

/// <summary>The access policy refused a request. The request changed nothing.</summary>
/// <param name="message">Who was refused what, and why.</param>
public sealed class AccessDeniedException(string message) : ReplicationException(message)
{
    /// <summary>Gets whether the caller's credentials were missing or invalid.</summary>
    public bool IsUnauthenticated { get; init; }
}
