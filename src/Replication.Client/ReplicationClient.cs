using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Cluster.Purging;
using Replication.Geo;
using Replication.Grpc;
using Replication.Grpc.Founding;
using Replication.Grpc.Remote;
using Replication.Grpc.Surveys;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Invoking;
using Replication.Log.Producing.Shell;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>A client for a cluster, in a program that hosts no node. Thread-safe, so share one instance.</summary>
/// <remarks>From its first call until it is disposed, it checks the nodes that it uses once a second. A call that an
/// access policy denies throws <see cref="AccessDeniedException"/>, and was not executed. Under a policy, the admin
/// right replaces an operator's certificate.</remarks>
public sealed class ReplicationClient : IDisposable
{
    private readonly HandleCache<RemoteKeyValueStore> _stores;
    private readonly HandleCache<RemoteReplicatedLog> _logs;
    private readonly EndpointSet _endpoints;
    private readonly EndpointSelector _selector;
    private readonly RemoteCaller _caller;
    private readonly RemoteMembership _membership;
    private readonly RemoteCatalog _catalog;
    private readonly TimeSpan _callTimeout;
    private readonly TimeProvider _time;

    /// <summary>Creates a client. It connects at the first call.</summary>
    /// <param name="options">The settings, which are validated and copied.</param>
    /// <param name="loggers">Receives the logs; null for none.</param>
    /// <param name="time">The clock; the system's by default.</param>
    /// <exception cref="ArgumentException">A setting is out of range.</exception>
    public ReplicationClient(ReplicationClientOptions options, ILoggerFactory? loggers = null,
        TimeProvider? time = null)
        : this(options, loggers, time, HostResolver.Default)
    {
    }

    internal ReplicationClient(
        ReplicationClientOptions options, ILoggerFactory? loggers, TimeProvider? time, HostResolver resolver,
        IPeerDirectory? peers = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        options = options.Copy();
        if (peers is null)
        {
            ReplicationClientOptionsValidation.Validate(options);
        }

        TimeProvider clock = time ?? TimeProvider.System;
        ILogger logger = (loggers ?? NullLoggerFactory.Instance).CreateLogger("Replication.Grpc");
        _endpoints = new EndpointSet(options, clock, logger, resolver) { Peers = peers };
        _selector = new EndpointSelector(_endpoints, clock);
        _caller = new RemoteCaller(_endpoints, _selector, options.CallTimeout, options.AttemptTimeout, clock);
        _membership = new RemoteMembership(_caller);

        // A node waits for elections and for the upgrade gate, which takes longer than an ordinary attempt.
        TimeSpan patient = TimeSpan.FromTicks(Math.Max(options.AttemptTimeout.Ticks, options.CallTimeout.Ticks / 2));
        _catalog = new RemoteCatalog(new RemoteCaller(_endpoints, _selector, options.CallTimeout, patient, clock));
        RemoteCluster cluster = new(new(_endpoints, _selector, options.CallTimeout, patient, clock));
        Cluster = new(cluster, cluster, clock);
        _callTimeout = options.CallTimeout;
        _time = clock;
        Producers = new(logger);
        _stores = new(group => new(group, _caller));
        _logs = new(group => new(group, _caller, Producers));
    }

    /// <summary>Gets a key-value store by name, without contacting the cluster.</summary>
    public RemoteKeyValueStore KeyValueStore(string group) => _stores[group];

    /// <summary>Gets the store of a gateway, for reads with coverage. <see cref="KeyValueStore"/> works too.</summary>
    public RemoteGateway Gateway(string store)
    {
        ArgumentException.ThrowIfNullOrEmpty(store);
        return new RemoteGateway(store, _caller, _callTimeout);
    }

    /// <summary>Gets a replicated log by name, without contacting the cluster.</summary>
    public RemoteReplicatedLog ReplicatedLog(string group) => _logs[group];

    /// <summary>Gets the links of a store or log to other clusters, without contacting the cluster.</summary>
    /// <remarks>Over TLS, everything but the status needs an operator's or a member's certificate. Once it has reached
    /// a node, such a call may take a minute even if <see cref="ReplicationClientOptions.CallTimeout"/> is shorter.
    /// </remarks>
    public GroupLinks Links(string group)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return new GroupLinks(new RemoteLinks(group, _caller, _callTimeout).CallAsync);
    }

    /// <summary>Gets the calls that give the whole cluster a standby, or make it one.</summary>
    public StandbyCluster Standby => field ??= new(new RemoteStandby(_caller, _callTimeout).CallAsync, Links);

    /// <summary>Gets a state machine by name, without contacting the cluster. The machine must implement
    /// <c>IRemotelyAccessible</c>.</summary>
    public RemoteStateMachine StateMachine(string group)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return new RemoteStateMachine(group, _caller);
    }

    /// <summary>Asks a node of the cluster for the names of its groups.</summary>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <returns>The names, in ordinal order.</returns>
    /// <exception cref="QuorumUnavailableException">No node answered in time.</exception>
    public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken cancellationToken = default) =>
        _membership.GetGroupsAsync(includesDormant: false, cancellationToken);

    internal Task<GroupMembership[]> ListMembersAsync() => _membership.ListAsync(default);

    /// <summary>Gets the calls that add, drain and remove nodes, and balance the placed replicas.</summary>
    public ClusterAdmin Cluster { get; }

    internal RemoteRecovery Recovery => new(_caller);

    /// <summary>Creates a store or log on every node, including those that are down or join later. Safe to retry.
    /// </summary>
    /// <param name="name">1 to 128 letters, digits, '.', '_', '-' or '/', starting with a letter or digit.</param>
    /// <param name="kind">A store or a log.</param>
    /// <param name="cancellationToken">Stops the wait; the group may still be created.</param>
    /// <returns>The new or existing group.</returns>
    /// <exception cref="ArgumentException">The name or the kind is invalid.</exception>
    /// <exception cref="CatalogException">The cluster refused; see <see cref="CatalogError"/>.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded. The store may still be created.</exception>
    public Task<StoreInfo> CreateStoreAsync(
        string name, GroupKind kind = GroupKind.KeyValueStore, CancellationToken cancellationToken = default) =>
        _catalog.CreateAsync(name, kind, cancellationToken);

    /// <summary>Creates a store or log on some of the nodes, and returns when all its partitions serve. Safe to retry.
    /// </summary>
    /// <exception cref="ArgumentException">The name, kind or layout is invalid.</exception>
    /// <exception cref="CatalogException">The cluster refused; see <see cref="CatalogError"/>.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded. The store may still be created.</exception>
    public Task<StoreInfo> CreateStoreAsync(
        string name, GroupKind kind, StoreLayout layout, CancellationToken cancellationToken = default) =>
        _catalog.CreateAsync(name, kind, layout, cancellationToken);

    /// <summary>Opens a store that was created with partitions. It follows their moves.</summary>
    /// <exception cref="GroupNotFoundException">Nothing of this name is partitioned.</exception>
    public Task<PartitionedStore> OpenPartitionedStoreAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedStore.OpenAsync(
            name, GetPartitionCountAsync(name, GroupKind.KeyValueStore, cancellationToken), KeyValueStore);

    /// <summary>Opens a log that was created with partitions. It follows their moves.</summary>
    /// <exception cref="GroupNotFoundException">Nothing of this name is partitioned.</exception>
    public Task<PartitionedLog> OpenPartitionedLogAsync(string name, CancellationToken cancellationToken = default) =>
        PartitionedLog.OpenAsync(
            name, GetPartitionCountAsync(name, GroupKind.ReplicatedLog, cancellationToken), ReplicatedLog);

    /// <summary>Gets the links of all partitions of a store or log.</summary>
    /// <exception cref="GroupNotFoundException">Nothing of this name is partitioned.</exception>
    public Task<PartitionedLinks> OpenPartitionedLinksAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedLinks.OpenAsync(name, GetPartitionCountAsync(name, cancellationToken), Links);

    internal ProducerSet Producers { get; }

    internal RemoteCatalog StoreCatalog => _catalog;

    internal TimeSpan CallTimeout => _callTimeout;

    internal IReadOnlyList<Endpoint> Endpoints => _endpoints.All;

    internal RouteTable Routes => _endpoints.Routes;

    internal RemoteBackupSource BackupSource => new(this, _membership, _endpoints);

    internal RemoteRestore Restores(int? replicas = null, bool allowsOtherAccess = false) =>
        new(_catalog, _caller) { Replicas = replicas, AllowsOtherAccess = allowsOtherAccess };

    internal Task<int?> GetPartitionCountAsync(string name, CancellationToken token) =>
        GetPartitionCountAsync(name, kind: null, token);

    internal Task<int?> GetPartitionCountAsync(string name, GroupKind? kind, CancellationToken token) =>
        RemotePartitions.CountAsync(_caller, Routes, name, kind, token);

    internal Task<bool> IsGatewayAsync(string store, CancellationToken token) =>
        RemoteStatus.IsGatewayAsync(_caller, store, token);

    /// <summary>Lists the stores and logs of the cluster's catalog, linearizably, and the other ones of the node that
    /// responds. They are in ordinal order of their names.</summary>
    /// <exception cref="QuorumUnavailableException">No majority responded.</exception>
    public Task<IReadOnlyList<StoreInfo>> ListStoresAsync(CancellationToken cancellationToken = default) =>
        _catalog.ListAsync("", cancellationToken);

    /// <summary>Changes how many nodes hold a store or log while it serves, and waits until they do. Safe to retry.
    /// </summary>
    /// <param name="name">Its name. All partitions change together.</param>
    /// <param name="replicas">1 to 9, which places an unplaced group for good. Null puts a group with hand-chosen
    /// members on every node again.</param>
    /// <param name="progress">Receives the placement up to five times a second while replicas move.</param>
    /// <param name="cancellationToken">Stops the wait; a recorded change continues.</param>
    /// <exception cref="ArgumentException">The name or the count is invalid.</exception>
    /// <exception cref="CatalogException">The cluster refused; see <see cref="CatalogError"/>.</exception>
    /// <exception cref="ClusterException">The group cannot be placed, or the change is blocked or was replaced.
    /// </exception>
    /// <exception cref="QuorumUnavailableException">No majority responded.</exception>
    public async Task UpdateStoreAsync(
        string name, int? replicas, IProgress<ClusterPlacement>? progress = null,
        CancellationToken cancellationToken = default)
    {
        await _catalog.UpdateAsync(name, replicas, cancellationToken).ConfigureAwait(false);
        if (replicas is int count)
        {
            await Cluster.WaitForReplicasAsync(name, count, progress, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Deletes a store or log of the catalog, with its data, from every node, and frees its name.</summary>
    /// <param name="name">Its name.</param>
    /// <param name="id">Deletes only the group with this <see cref="StoreInfo.Id"/>, so that a retry cannot hit a newer
    /// one of the same name. By default, whichever has the name.</param>
    /// <param name="cancellationToken">Stops the wait; the group may still be deleted.</param>
    /// <returns>Whether this call deleted it.</returns>
    /// <exception cref="CatalogException">The group exists, but is not in the catalog.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded.</exception>
    public Task<bool> DeleteStoreAsync(
        string name, GroupId id = default, CancellationToken cancellationToken = default) =>
        _catalog.DeleteAsync(name, id, cancellationToken);

    /// <summary>Erases from the files of every node, and of the standby cluster, whatever was deleted, overwritten or
    /// trimmed in some stores or logs before the call. It discards their history. Safe to repeat.</summary>
    /// <param name="names">1 to 64 stores or logs, which may have been deleted.</param>
    /// <param name="options">The settings; by default it ends no hold and no chain of backups.</param>
    /// <param name="progress">Receives what is left, up to ten times a second.</param>
    /// <param name="cancellationToken">Stops the wait. Nodes finish what they have begun.</param>
    /// <returns>Where the data may still be. Check <see cref="PurgeResult.IsComplete"/>.</returns>
    /// <exception cref="GroupNotFoundException">The cluster has never had one of the names.</exception>
    /// <exception cref="CatalogException">A name is that of a state machine, or the cluster has not finished its
    /// upgrade to release 0.6.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded, and nothing was changed.</exception>
    public Task<PurgeResult> PurgeAsync(
        IReadOnlyCollection<string> names, PurgeOptions? options = null, IProgress<PurgeResult>? progress = null,
        CancellationToken cancellationToken = default) =>
        new PurgeRun(_catalog.PurgeAsync, _time).RunAsync(names, options, progress, cancellationToken);

    /// <summary>Gets the members of a group from its leader, or from another node if no leader is known.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <returns>The members.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group.</exception>
    /// <exception cref="QuorumUnavailableException">No node answered in time.</exception>
    public Task<GroupMembership> GetMembersAsync(string group, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return _membership.GetMembersAsync(group, cancellationToken);
    }

    /// <summary>Changes the members of one group.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="change">The nodes to add and remove.</param>
    /// <param name="cancellationToken">Ends the wait; the change may still complete.</param>
    /// <returns>The committed members.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group.</exception>
    /// <exception cref="ArgumentException">A node or its address is invalid, or no voter would remain.</exception>
    /// <exception cref="QuorumUnavailableException">The change did not finish within
    /// <see cref="ReplicationClientOptions.CallTimeout"/>, as when a new voter has much to copy. Repeat the
    /// call.</exception>
    /// <exception cref="ReplicationException">Over TLS: the certificate is neither an operator's nor a
    /// node's.</exception>
    public Task<GroupMembership> ChangeMembershipAsync(
        string group, MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        ArgumentNullException.ThrowIfNull(change);
        return _membership.ChangeAsync(group, change, cancellationToken);
    }

    /// <summary>Makes a voter the leader of a group. The group's writes pause during the transfer.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="target">The new leader. A member with a higher priority later takes the leadership back.</param>
    /// <param name="cancellationToken">Ends the wait; the transfer may still happen.</param>
    /// <returns>Completes when the target leads.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group.</exception>
    /// <exception cref="ArgumentException">The target cannot lead it.</exception>
    /// <exception cref="ReplicationException">The target did not take over in time, the leader was not reached, or the
    /// certificate is neither an operator's nor a member's.</exception>
    public Task TransferLeadershipAsync(string group, NodeId target, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return _membership.TransferLeadershipAsync(group, target, cancellationToken);
    }

    /// <summary>Asks one node for its status, in one attempt within
    /// <see cref="ReplicationClientOptions.CallTimeout"/>. The node needs no quorum.</summary>
    /// <param name="endpoint">One of <see cref="ReplicationClientOptions.Endpoints"/>.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The node's own view, which may be out of date.</returns>
    /// <exception cref="ArgumentException">The client does not know the endpoint.</exception>
    /// <exception cref="ReplicationException">The node did not respond, or is still starting.</exception>
    public Task<RemoteNodeStatus> GetStatusAsync(Uri endpoint, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        Endpoint node = _endpoints.Find(endpoint)
            ?? throw new ArgumentException($"{endpoint} is not one of the client's Endpoints.", nameof(endpoint));
        return RemoteStatus.GetAsync(node, new(_callTimeout, cancellationToken));
    }

    /// <summary>Adds a backup to a location while the cluster serves. Over TLS, only operators may.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="options">What to back up; by default all groups, in full.</param>
    /// <param name="cancellationToken">Cancels the backup and removes its files.</param>
    /// <returns>The backup. It includes every write acknowledged before the call.</returns>
    /// <exception cref="ReplicationException">No backup was made; see <see cref="BackupException"/>.</exception>
    public Task<BackupInfo> BackupAsync(
        IBackupStorage storage, BackupOptions? options = null, CancellationToken cancellationToken = default) =>
        BackupWriter.CreateAsync(
            BackupSource, storage, options ?? new(), _time, cancellationToken);

    /// <summary>Founds a cluster from empty nodes that are waiting for it. Every member must
    /// respond within <see cref="ReplicationClientOptions.CallTimeout"/>.</summary>
    /// <param name="cancellationToken">Interrupts the bootstrap. Another call completes it.</param>
    /// <returns>True if this call founded the cluster; false if all members were already running.</returns>
    /// <exception cref="ReplicationException">A member did not respond, the members' settings differ, the cluster
    /// exists and a member is empty, or the certificate is neither an operator's nor a member's.</exception>
    /// <remarks>Do not call this at every start: it would hide the loss of all data directories.</remarks>
    public Task<bool> BootstrapAsync(CancellationToken cancellationToken = default) =>
        CreateBootstrap(cancellationToken).RunAsync();

    internal BootstrapRun CreateBootstrap(CancellationToken token) => new(_endpoints, _callTimeout, _time, token);

    /// <summary>Prepares surveys that start at the configured endpoints and use this client's connections.</summary>
    internal ClusterSurvey CreateSurvey() => new(
        [
            .. _endpoints.All.Where(endpoint => endpoint.IsConfigured).Select(
                endpoint =>
                    new Grpc.Api.V1.MemberReport { Address = endpoint.Address.GetLeftPart(UriPartial.Authority) }),
        ],
        node => _endpoints.Learn(node.Address)?.NextConnection(isPipelined: false).Channel,
        _time);

    /// <summary>Closes the connections. Writes in flight end as Indeterminate, and reads throw.</summary>
    public void Dispose()
    {
        Producers.Abort();
        _selector.Dispose();
        _endpoints.Dispose();
    }
}
