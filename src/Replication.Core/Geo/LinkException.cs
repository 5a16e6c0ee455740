namespace Replication.Geo;

/// <summary>A link operation failed. Every link operation can be repeated.</summary>
/// <param name="error">Why.</param>
/// <param name="message">What failed, with which values, and what to do.</param>
public sealed class LinkException(LinkError error, string message) : ReplicationException(message)
{
    /// <summary>Gets why it failed.</summary>
    public LinkError Error => error;

    /// <inheritdoc/>
    public override bool IsSafeToRetry => true;
}

/// <summary>Why a link operation failed. The numbers are part of the wire format.</summary>
public enum LinkError
{
    /// <summary>A cluster did not respond in time, or another operation came first.</summary>
    Unavailable = 0,

    /// <summary>The definition or message is invalid.</summary>
    Invalid = 1,

    /// <summary>The endpoints belong to another cluster than expected, or to the same one.</summary>
    WrongCluster = 2,

    /// <summary>The target already has data.</summary>
    NotEmpty = 3,

    /// <summary>The groups differ in kind, the target has smaller limits, or the other cluster is too old.</summary>
    Incompatible = 4,

    /// <summary>There is no such link or report.</summary>
    NotFound = 5,

    /// <summary>The cluster's role or the link's state does not allow the operation.</summary>
    WrongState = 6,

    /// <summary>The source no longer has the requested position.</summary>
    Compacted = 7,

    /// <summary>The caller may not do this.</summary>
    Denied = 8,

    /// <summary>This cluster has writes that the new source lacks.</summary>
    Diverged = 9,
}
