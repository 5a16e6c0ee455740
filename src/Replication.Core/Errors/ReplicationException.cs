namespace Replication;

/// <summary>The base class of this library's errors. Invalid arguments throw <see cref="ArgumentException"/>
/// instead.</summary>
public class ReplicationException : Exception
{
    private string? _suffix;

    /// <summary>Creates an error.</summary>
    /// <param name="message">What failed, with which values, and what to do.</param>
    /// <param name="innerException">What caused it.</param>
    public ReplicationException(string message, Exception? innerException = null)
        : base(message, innerException)
    {
    }

    /// <summary>Gets whether the call can be repeated, on this node or another, without taking effect twice.</summary>
    public virtual bool IsSafeToRetry => false;

    /// <inheritdoc/>
    public override string Message => base.Message + _suffix;

    /// <summary>Makes an error of the same type with a longer message. Other callers may share this one.</summary>
    internal ReplicationException WithSuffix(string suffix)
    {
        var copy = (ReplicationException)MemberwiseClone();
        copy._suffix += suffix;
        return copy;
    }
}
