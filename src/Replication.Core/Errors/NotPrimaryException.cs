namespace Replication;

/// <summary>A write or a linearizable read reached a cluster that is not the primary of the linked group. The call was
/// not executed.</summary>
/// <param name="message">What failed and what to do.</param>
/// <param name="primary">The primary's endpoints.</param>
public sealed class NotPrimaryException(string message, IReadOnlyList<Uri> primary) : ReplicationException(message)
{
    /// <summary>Gets the primary's endpoints, as far as this cluster knows; empty if it does not.</summary>
    public IReadOnlyList<Uri> Primary => primary;

    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;

    /// <summary>Gets whether this cluster follows another one, unlike a primary that only lacks its lease.</summary>
    internal bool IsFromStandby => primary.Count > 0;
}
