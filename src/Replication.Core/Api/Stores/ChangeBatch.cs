using Replication.Raft.Primitives;

namespace Replication;

/// <summary>Consecutive whole revisions of a store, filtered by a key range.</summary>
public sealed record ChangeBatch
{
    /// <summary>Gets the changes in revision order; empty for a progress notification.</summary>
    public IReadOnlyList<KeyValueChange> Changes { get; init; } = [];

    /// <summary>Gets the position up to which all changes have been delivered.</summary>
    public StorePosition Position { get; init; }

    /// <summary>Gets the revision of <see cref="Position"/>.</summary>
    public long Revision => Position.Revision;

    /// <summary>Gets whether the node already has later revisions.</summary>
    public bool HasMore { get; init; }

    /// <summary>Gets the node that responded.</summary>
    public NodeId Node { get; init; }
}

/// <summary>The change of one key in one revision.</summary>
public sealed record KeyValueChange
{
    /// <summary>Gets whether the key was deleted.</summary>
    public bool IsDelete { get; init; }

    /// <summary>Gets the key after the change. A delete sets only the key and the mod revision.</summary>
    public KeyValueItem Item { get; init; }

    /// <summary>Gets the key before the change, if it existed and previous values were requested.</summary>
    public KeyValueItem? Previous { get; init; }

    /// <summary>Gets the revision.</summary>
    public long Revision => Item.ModRevision;

    /// <summary>Gets the log time of the change.</summary>
    public HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets the id of the history in which the change was made.</summary>
    public long Origin { get; init; }
}
