namespace Replication;

/// <summary>The cluster refused to create, list or delete stores and logs.</summary>
/// <param name="error">Why.</param>
/// <param name="message">What failed, and what to do.</param>
public sealed class CatalogException(CatalogError error, string message) : ReplicationException(message)
{
    /// <summary>Gets why the call was refused.</summary>
    public CatalogError Error => error;
}

/// <summary>The reason of a <see cref="CatalogException"/>.</summary>
public enum CatalogError
{
    /// <summary>A reason that this release does not know.</summary>
    None = 0,

    /// <summary>At the first use of the catalog or of placement, a member is unreachable or not upgraded.</summary>
    MembersNotReady = 1,

    /// <summary>The name belongs to another kind or layout, or to a group that the catalog does not manage.</summary>
    NameConflict = 2,

    /// <summary>The catalog has reached its limit of stores and logs, or of creations, or a node has no memory for
    /// more.</summary>
    LimitReached = 3,

    /// <summary>Too few nodes are running, not draining and allowed by the residency rules.</summary>
    TooFewNodes = 4,
}
