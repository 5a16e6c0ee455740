namespace Replication;

/// <summary>A peer sent bytes that are not a message of the agreed protocol version. Close the connection.</summary>
public sealed class MalformedMessageException : ReplicationException
{
    /// <inheritdoc cref="ReplicationException(string, Exception)"/>
    public MalformedMessageException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }
}
