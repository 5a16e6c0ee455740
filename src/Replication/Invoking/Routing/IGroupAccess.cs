using Replication.Backup.Creating;
using Replication.Geo;

namespace Replication.Invoking.Routing;

/// <summary>The groups of one host, or those that a host reaches through its network.</summary>
internal interface IGroupAccess
{
    IBackupSource Backups { get; }

    IKeyValueStore Store(string group);

    IReplicatedLog Log(string group);

    GroupLinks Links(string group);
}

/// <summary>A transport that carries a host's own calls to the replicas of placed groups.</summary>
internal interface IRoutingTransport
{
    /// <summary>Gets the other nodes' groups; null until the transport serves a host.</summary>
    IGroupAccess? Peers { get; }
}
