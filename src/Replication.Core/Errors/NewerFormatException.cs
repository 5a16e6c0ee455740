namespace Replication;

/// <summary>A committed entry has the format of a newer release, so the node stops. Upgrade the node.</summary>
public sealed class NewerFormatException : ReplicationException
{
    /// <inheritdoc cref="ReplicationException(string, Exception)"/>
    public NewerFormatException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }
}
