namespace Replication.Errors;

/// <summary>Base of all errors that this library raises for other reasons than a caller's mistake.</summary>
public class ReplicationException : Exception
{
    /// <summary>Creates an error.</summary>
    /// <param name="message">What failed, with which values, and what to do.</param>
    /// <param name="innerException">What caused it.</param>
    public ReplicationException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }

    /// <summary>Gets whether the same call may be made again, here or at another node, without doing anything
    /// twice.</summary>
    public virtual bool IsSafeToRetry => false;
}
