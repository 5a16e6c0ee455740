using Replication.Backup.Creating;
using Replication.Geo;
using Replication.Runtime;

namespace Replication.Invoking.Routing;

/// <summary>One group of this host. Unlike its name, it never leads to a successor.</summary>
internal sealed class OwnGroup(HostedGroup hosted, IGroupAccess host) : IGroupAccess
{
    public bool IsPlaced => hosted.Client.Presence is not null;

    public IBackupSource Backups => host.Backups;

    public IKeyValueStore Store(string group) => hosted.Store!;

    public IReplicatedLog Log(string group) => hosted.Log!;

    public GroupLinks Links(string group) => host.Links(group);
}
