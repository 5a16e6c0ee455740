using Replication.Backup.Creating;
using Replication.Geo;
using Replication.Sessions;

namespace Replication.Invoking.Routing;

/// <summary>The groups of one host, or those that a host reaches through its network.</summary>
internal interface IGroupAccess
{
    IBackupSource Backups { get; }

    IKeyValueStore Store(string group);

    IReplicatedLog Log(string group);

    GroupLinks Links(string group);

    /// <summary>Gets a basis for the stamps of writes to a group; none unless the replica is in this process.</summary>
    WriteBasis BasisOf(string group) => default;
}

/// <summary>A transport that carries a host's own calls to the replicas of placed groups.</summary>
internal interface IRoutingTransport
{
    /// <summary>Gets the other nodes' groups; null until the transport serves a host.</summary>
    IGroupAccess? Peers { get; }
}
