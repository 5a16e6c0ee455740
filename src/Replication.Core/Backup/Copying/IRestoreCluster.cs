using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Storage.Identity;

namespace Replication.Backup.Copying;

/// <summary>The running cluster that receives a restored copy. Its calls retry through an election.</summary>
internal interface IRestoreCluster
{
    /// <summary>Gets what a name is a restored copy of; null if it is free or an ordinary store.</summary>
    Task<RestoreOrigin?> FindAsync(string name, CancellationToken token);

    /// <summary>Creates the copy with the kind and layout of a backed-up group, unless it exists with this origin.
    /// </summary>
    Task CreateAsync(string name, GroupState original, RestoreOrigin origin, CancellationToken token);

    Task<RestoreStatus> RunAsync(string group, RestoreStep step, CancellationToken token);
}
