using Replication.Backup.Creating;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Geo.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Sessions;

namespace Replication.Grpc.Api;

/// <summary>What the services need of a host.</summary>
internal interface IServedHost
{
    NodeId NodeId { get; }

    IReadOnlyList<string> Groups { get; }

    /// <inheritdoc cref="Backup.Shell.HostBackupSource.DormantNames"/>
    IEnumerable<string> DormantGroups => [];

    Exception? Fault { get; }

    TimeSpan Uptime { get; }

    IBackupSource? Backups => null;

    CatalogCalls? Catalog => null;

    ClusterCalls? Cluster => null;

    /// <summary>Gets what adds empty nodes; null if the host cannot.</summary>
    NodeEnrollment? Enrollment => null;

    RecoveryCalls? Recovery => null;

    /// <summary>Gets the host that serves a standby cluster's messages; null if it cannot.</summary>
    ReplicaHost? StandbyHost => null;

    /// <summary>Gets a basis for stamps; null if this host does not hold the group's data.</summary>
    WriteBasis? BasisOf(string group) => null;

    /// <summary>Finds a store; null if this host has none of that name.</summary>
    ServedStore? FindStore(string group);

    /// <summary>Finds a log; null if this host has none of that name.</summary>
    ReplicatedLog? FindLog(string group);

    /// <summary>Finds the links of a store or log; null if there is no such group or it cannot be linked.</summary>
    LinkedGroup? FindLinks(string group) => null;

    /// <summary>Finds a restored copy; null if there is no such group, or it was created for other content.</summary>
    RestoreTarget? FindRestore(string group, long contentId) => null;

    /// <summary>Finds a state machine; null if there is none or it has not opted in to remote access.</summary>
    ReplicatedStateMachine<IRemotelyAccessible>? FindMachine(string group);

    /// <summary>Gets what each group is at this moment; one that goes meanwhile is no error.</summary>
    IEnumerable<GroupStatus> Statuses { get; }

    GroupStatus StatusOf(string group);

    /// <summary>Checks whether this node can serve current data.</summary>
    Task<bool> IsReadyAsync();

    /// <summary>As <see cref="ReplicaHost.TransferLeadershipAsync"/>.</summary>
    Task TransferLeadershipAsync(string group, NodeId target, CancellationToken cancellationToken);

    /// <summary>As <see cref="ReplicaHost.ChangeMembershipAsync"/>.</summary>
    Task<Membership> ChangeMembershipAsync(string group, MembershipChange change, CancellationToken cancellationToken);
}
