using Microsoft.Extensions.Logging;
using Replication.Backup.Creating;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Geo.Shell;
using Replication.Grpc.Health;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Sessions;

namespace Replication.Grpc.Api;

/// <summary>A real host, as the service sees it.</summary>
internal sealed class ServedReplicaHost(ReplicaHost host, TimeProvider time, ILogger logger) : IServedHost
{
    private readonly ReadinessProbe _readiness =
        new(host.NodeId, () => OwnStatusesOf(host), group => host.ReadBarrierAsync(group), time, logger)
        {
            Search = new(host.NodeId)
            {
                IsConnected = host.Network.IsConnectedTo,
                IdOf = group => host.FindGroup(group)?.Id ?? default,
                Catalog = () => host.CatalogGroup?.Client.Status,
                Poll = host.Leaders.AskAsync,
            },
            IsDataNode = () => host.ClusterCalls.IsDataNode,
        };

    public NodeId NodeId => host.NodeId;

    public IReadOnlyList<string> Groups => host.Groups;

    public IEnumerable<string> DormantGroups => host.BackupSource.DormantNames;

    public Exception? Fault => host.Fault;

    public TimeSpan Uptime => host.Uptime;

    public IBackupSource Backups => host.BackupSource;

    public CatalogCalls Catalog => host.Catalog;

    public ClusterCalls Cluster => host.ClusterCalls;

    public NodeEnrollment Enrollment => host.Enrollment;

    public RecoveryCalls Recovery => host.Recovery;

    public ReplicaHost StandbyHost => host;

    public IEnumerable<GroupStatus> Statuses => StatusesOf(host);

    public WriteBasis? BasisOf(string group) =>
        host.FindGroup(group)?.Client is { IsWitness: false } replica ? replica.WriteBasis : null;

    public ServedStore? FindStore(string group) =>
        Find(group, static (host, name) => host.KeyValueStore(name)) is { } store ? new(store, store) : null;

    public ReplicatedLog? FindLog(string group) => Find(group, static (host, name) => host.ReplicatedLog(name));

    public RestoreTarget? FindRestore(string group, long contentId) =>
        host.FindGroup(group) is { } copy && copy.Record.Origin?.ContentId == contentId ? copy.Links?.Restore : null;

    public LinkedGroup? FindLinks(string group) => host.FindLinks(group);

    public ReplicatedStateMachine<IRemotelyAccessible>? FindMachine(string group) =>
        Find(group, static (host, name) => host.StateMachine<IRemotelyAccessible>(name));

    public GroupStatus StatusOf(string group) => host.Status(group);

    public async Task<bool> IsReadyAsync() => !host.IsStopping && await _readiness.IsReadyAsync().ConfigureAwait(false);

    public Task<Membership> ChangeMembershipAsync(
        string group, MembershipChange change, CancellationToken cancellationToken) =>
        host.ChangeMembershipAsync(group, change, cancellationToken);

    public Task TransferLeadershipAsync(string group, NodeId target, CancellationToken cancellationToken) =>
        host.TransferLeadershipAsync(group, target, cancellationToken);

    private static IEnumerable<GroupStatus> StatusesOf(ReplicaHost host) =>
        host.ListGroups().Select(group => group.Status);

    private static IEnumerable<GroupStatus> OwnStatusesOf(ReplicaHost host) =>
        StatusesOf(host).Where(status => host.Placement.FindPinnedElsewhere(status.Name) is null);

    private T? Find<T>(string group, Func<ReplicaHost, string, T> get)
        where T : class
    {
        try
        {
            return get(host, group);
        }
        catch (Exception e) when (e is GroupNotFoundException or ArgumentException)
        {
            return null;
        }
    }
}
