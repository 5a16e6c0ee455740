using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Replication.Backup.Creating;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Errors;
using Replication.Geo.Shell;
using Replication.Groups;
using Replication.Grpc.Health;
using Replication.Hosting;
using Replication.Kv;
using Replication.Kv.Shell;
using Replication.Log;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;
using Replication.Sessions;

namespace Replication.Grpc.Api;

/// <summary>A real host, as the service sees it.</summary>
internal sealed class ServedReplicaHost(ReplicaHost host, TimeProvider time, ILogger logger) : IServedHost
{
    // Kept as long as the host keeps the store: a group may be removed.
    private readonly ConditionalWeakTable<KeyValueStore, IServedStore> _stores = [];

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

    public IServedStore? FindStore(string group) =>
        Find(group, static (host, name) => host.KeyValueStore(name)) is { } found
            ? _stores.GetValue(found, static store => new Store(store))
            : null;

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

    private sealed class Store(KeyValueStore store) : IServedStore
    {
        public KeyValueLimits Limits => store.Limits;

        public ReadConsistency DefaultConsistency => store.DefaultConsistency;

        public bool MergesKeys => store.MergesKeys;

        public byte[] ProbeKey => KeyOwnership.AnyKey(
            store.Replica.Head?.Geo.Source?.Prefix is [_, ..] prefix ? prefix : [0], store.Limits.Partition);

        public IKeyValueStore Inner => store;

        public RequestMeter Requests => store.Requests;

        public ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            store.GetAsync(key, consistency, cancellationToken);

        public ValueTask<IReadOnlyList<KeyValueReadResult>> MultiGetPageAsync(
            IReadOnlyList<ReadOnlyMemory<byte>> keys, long maxBytes, ReadConsistency consistency,
            CancellationToken cancellationToken) =>
            store.MultiGetPageAsync(keys, maxBytes, consistency, cancellationToken);

        public KeyValueStore? OpenUnfiltered(KeyRange range) => store;

        public ValueTask<KeyValuePage> ScanPageAsync(
            ReadOnlyMemory<byte> from,
            ReadOnlyMemory<byte> to,
            int limit,
            ReadConsistency consistency,
            CancellationToken cancellationToken) =>
            store.ScanPageAsync(from, to, limit, consistency, cancellationToken);

        public ValueTask<KeyValueWriteResult> WriteAsync(
            KeyValueBatch batch, RequestId request, CopyRule? acknowledgement, CancellationToken cancellationToken) =>
            (acknowledgement is null ? store : store.WithAcknowledgement(acknowledgement))
                .TryWriteAsync(batch, request, cancellationToken);

        public PutFrame? OpenFrame(int capacity, int capacityBytes) =>
            store.Routed is null ? store.OpenFrame(capacity, capacityBytes) : null;

        public ValueTask<ClientSession> OpenSessionAsync(TimeSpan? timeout, CancellationToken cancellationToken) =>
            store.OpenSessionAsync(timeout, cancellationToken);

        public ValueTask<bool> CloseSessionAsync(ClientSession session, CancellationToken cancellationToken) =>
            store.CloseSessionAsync(session, cancellationToken);
    }
}
