using Replication.Geo.Shell;

namespace Replication.Cluster.Standby.Shell;

/// <summary>The deletions and kept copies in a node's catalog. Thread-safe.</summary>
internal interface IKeptCatalog
{
    /// <summary>Gets the kept copies, in order of name.</summary>
    KeptStore[] Copies { get; }

    /// <summary>Tells whether the catalog lists a group, and has the level to record its history and to keep it.
    /// </summary>
    bool MayKeep(string group);

    /// <summary>Finds this node's replica of a group, kept or not. It is null if the catalog has renamed it since.
    /// </summary>
    LinkedGroup? Find(string group);

    /// <summary>Finds committed deletions by <see cref="Geo.State.DeletedHistory.KeyOf"/>.</summary>
    GroupDeletion[] FindDeletions(long[] keys);

    /// <summary>Gives stores their kept names and commits a record, all or nothing, and then catches up. It fails
    /// unless the current record has the version before that one.</summary>
    ValueTask<bool> TryKeepAsync(StandbyRecord record, CopyToKeep[] stores, CancellationToken cancellationToken);

    /// <summary>Gives a kept copy an ordinary name, in the same way.</summary>
    /// <exception cref="Geo.LinkException">It cannot have that name.</exception>
    ValueTask<bool> TryRestoreAsync(
        StandbyRecord record, KeptStore copy, string name, CancellationToken cancellationToken);

    /// <summary>Tells whether a name is that of a kept copy that was restored.</summary>
    bool IsRestored(string kept, string name);

    Task FreeAsync(KeptStore copy, CancellationToken cancellationToken);
}
