using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>Everything a reader needs of one published moment; never changes.</summary>
internal sealed class PublishedState
{
    /// <summary>Gets the tree.</summary>
    public required TreeNode Root { get; init; }

    public required (TreeNode System, TreeNode Staging) OtherRoots { get; init; }

    public required IEngineMetadata? Metadata { get; init; }

    /// <summary>Gets how often the tree was replaced, by an installation or by the staged keys.</summary>
    public int Generation { get; init; }

    /// <summary>Gets the last entry that the tree holds.</summary>
    public required LogId Id { get; init; }

    /// <summary>Gets the log time of that entry.</summary>
    public required HybridTimestamp Timestamp { get; init; }

    /// <summary>Gets the earliest moment that can be read.</summary>
    public required HybridTimestamp Floor { get; init; }

    /// <summary>Gets the entries applied since that moment.</summary>
    public required EntryTimeline Timeline { get; init; }

    /// <summary>Gets what keeps old versions from being dropped.</summary>
    public required SnapshotGate VersionGate { get; init; }

    /// <summary>Gets what keeps old addresses of the value log readable.</summary>
    public required SnapshotGate AddressGate { get; init; }

    /// <summary>Enters both gates.</summary>
    /// <returns>False if one is shut: a newer state is published by now.</returns>
    public bool TryEnter()
    {
        if (!AddressGate.TryEnter())
        {
            return false;
        }

        if (VersionGate.TryEnter())
        {
            return true;
        }

        AddressGate.Leave();
        return false;
    }
}
