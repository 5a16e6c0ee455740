namespace Replication;

/// <summary>The store, log or state machine that a call needs does not exist, or is of another kind. The deployment is
/// at fault, not the request: create the group, or correct its name.</summary>
/// <param name="group">The group's name.</param>
/// <param name="message">What is missing, and what to do.</param>
public class GroupNotFoundException(string group, string message) : ReplicationException(message)
{
    /// <summary>Gets the group's name.</summary>
    public string Group => group;

    /// <summary>Gets whether a client's nodes refused the name without saying what it is instead.</summary>
    internal bool IsUnknownToCluster { get; init; }
}
