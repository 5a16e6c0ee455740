namespace Replication;

/// <summary>A master key is missing, wrong or unreadable, or its key service failed. No data was changed.</summary>
public sealed class EncryptionKeyException : ReplicationException
{
    /// <inheritdoc cref="ReplicationException(string, Exception)"/>
    public EncryptionKeyException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }
}
