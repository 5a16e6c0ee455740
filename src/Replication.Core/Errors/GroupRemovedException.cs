namespace Replication;

/// <summary>A group was removed from this node, so the handle can no longer read or write it.</summary>
public sealed class GroupRemovedException : ReplicationException
{
    /// <summary>Creates an error.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="message">What failed, and what to do.</param>
    public GroupRemovedException(string group, string message)
        : base(message)
    {
        Group = group;
    }

    /// <summary>Gets the group's name.</summary>
    public string Group { get; }

    /// <summary>Gets whether the group still exists, and other nodes serve it: its replica is moving to this node or
    /// has moved away. A write that throws this had no effect.</summary>
    public bool IsMoved { get; internal init; }

    internal static GroupRemovedException Moved(string group) =>
        new(group, $"Group '{group}' has moved away from this node, or is still being copied to it. Use another node.")
        {
            IsMoved = true,
        };
}
