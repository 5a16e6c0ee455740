using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Shell;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Purging;
using Replication.Cluster.Purging.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Cluster.Standby.Shell;
using Replication.Diagnostics;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Groups.Resources;
using Replication.Invoking.Routing;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Runtime.Scrubbing;
using Replication.StateMachines;

namespace Replication.Hosting;

/// <summary>A running node. Its groups share one data directory, one write-ahead log and one transport.
/// Thread-safe.</summary>
/// <remarks>A disk error, a broken invariant or an exception from a state machine faults the host permanently. It then
/// closes its connections, and all calls fail. Writes in flight end as Indeterminate. The process keeps
/// running.</remarks>
public sealed class ReplicaHost : IAsyncDisposable
{
    private readonly RunningHost _parts;
    private readonly ReplicaHostDefinition _definition;
    private readonly HostedGroups _groups;
    private readonly HostRuntime _runtime;
    private readonly ControlPlane _control;

    private ReplicaHost(RunningHost parts)
    {
        _parts = parts;
        (_definition, _groups, _runtime, _control) = (parts.Definition, parts.Groups, parts.Runtime, parts.Control);
    }

    /// <summary>Gets this node's id.</summary>
    public NodeId NodeId => _definition.Options.NodeId;

    internal string? ClusterName => _definition.Options.ClusterName;

    /// <summary>Gets the error that stopped the host; null while it is healthy.</summary>
    public Exception? Fault => _runtime.Fault;

    /// <summary>Gets a token that fires when the host is faulted.</summary>
    public CancellationToken Faulted => _runtime.Faulted;

    /// <summary>Gets whether <see cref="DisposeAsync"/> has been called.</summary>
    public bool IsStopping => _parts.IsStopping;

    /// <summary>Gets the time since the host started. It includes system sleep on Windows, macOS and 64-bit
    /// Linux.</summary>
    public TimeSpan Uptime => _runtime.Uptime;

    /// <summary>Gets the jump of this node's clock that awaits confirmation; null if there is none.</summary>
    public ClockJump? UnconfirmedClockJump => _runtime.WallClock.Jump;

    /// <summary>Gets the state of encryption at rest; null if this node's files are not encrypted.</summary>
    public EncryptionStatus? Encryption => _runtime.Encryption?.Status;

    internal string? KeyProblem => _runtime.Encryption?.StartProblem;

    /// <summary>Gets the names of the groups, in ordinal order.</summary>
    public IReadOnlyList<string> Groups => _groups.Names;

    /// <summary>Holds what this thread hands to hosts, calls as well as messages of a transport, until the result is
    /// disposed: then all of it is handled together, with one message to each peer and one flush where each alone would
    /// make its own.</summary>
    /// <returns>To be disposed on the same thread, before any of the calls is awaited.</returns>
    internal static HeldCalls HoldCalls() => new(isHolding: true);

    /// <summary>Recovers the groups in the data directory, and starts the node.</summary>
    /// <param name="definition">The settings, groups, storage and transport.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The running host; dispose it to stop.</returns>
    /// <exception cref="ArgumentException">A setting is out of range, two groups have the same name or id, or two
    /// groups share a state machine instance.</exception>
    /// <exception cref="ReplicationException">The data directory is damaged, or has a group of another kind than its
    /// definition.</exception>
    public static async Task<ReplicaHost> StartAsync(
        ReplicaHostDefinition definition, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(definition);
        return new(await RunningHost.StartAsync(definition, cancellationToken).ConfigureAwait(false));
    }

    /// <summary>Confirms durably that this node's clock is right after a jump of more than 30 days. Log time then
    /// follows the clock, and can never go back.</summary>
    /// <param name="actualTime">The current time, from a source that you trust.</param>
    /// <param name="cancellationToken">Cancels the call before it takes effect.</param>
    /// <returns>False if there was no <see cref="UnconfirmedClockJump"/>.</returns>
    /// <exception cref="ArgumentException">The clock differs from that time by more than 5 minutes.</exception>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public Task<bool> ConfirmClockAsync(DateTimeOffset actualTime, CancellationToken cancellationToken = default)
    {
        _runtime.ThrowIfStopped();
        return Task.Run(() => _runtime.WallClock.Confirm(actualTime), cancellationToken);
    }

    /// <summary>Gets this node's replica of a key-value store. For a store whose replicas can move, use
    /// <see cref="OpenStore"/>.</summary>
    /// <exception cref="GroupNotFoundException">There is no such store on this host.</exception>
    public KeyValueStore KeyValueStore(string group) =>
        _groups.Find(group)?.Store ?? throw Router.Missing("key-value store", group);

    /// <summary>Gets this node's replica of a log. For a log whose replicas can move, use
    /// <see cref="OpenLog"/>.</summary>
    /// <exception cref="GroupNotFoundException">There is no such log on this host.</exception>
    public ReplicatedLog ReplicatedLog(string group) =>
        _groups.Find(group)?.Log ?? throw Router.Missing("replicated log", group);

    /// <summary>Gets the links of a store or log to other clusters.</summary>
    /// <exception cref="GroupNotFoundException">There is no such store or log with the built-in engine.</exception>
    public GroupLinks Links(string group) => Router.Links(group);

    /// <summary>Gets a store or partition that works on any node and follows moves. It uses this node's replica if
    /// there is one. An unknown name fails at the first call.</summary>
    /// <exception cref="GroupNotFoundException">The name is that of a whole partitioned store.</exception>
    public IKeyValueStore OpenStore(string group) => Router.OpenStore(group);

    /// <summary>Gets a log or partition, as <see cref="OpenStore"/> gets a store.</summary>
    public IReplicatedLog OpenLog(string group) => Router.OpenLog(group);

    internal GroupRouter Router => _parts.Router;

    /// <summary>Opens a store that was created with partitions. It follows their moves.</summary>
    /// <exception cref="GroupNotFoundException">Nothing of this name is partitioned.</exception>
    public Task<PartitionedStore> OpenPartitionedStoreAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedStore.OpenAsync(
            name, Router.GetPartitionCountAsync(name, GroupKind.KeyValueStore, cancellationToken), OpenStore);

    /// <summary>Opens a log that was created with partitions. It follows their moves.</summary>
    /// <exception cref="GroupNotFoundException">Nothing of this name is partitioned.</exception>
    public Task<PartitionedLog> OpenPartitionedLogAsync(string name, CancellationToken cancellationToken = default) =>
        PartitionedLog.OpenAsync(
            name, Router.GetPartitionCountAsync(name, GroupKind.ReplicatedLog, cancellationToken), OpenLog);

    /// <summary>Gets the links of all partitions of a store or log.</summary>
    /// <exception cref="GroupNotFoundException">There is no partitioned store or log of this name.</exception>
    public Task<PartitionedLinks> OpenPartitionedLinksAsync(
        string name, CancellationToken cancellationToken = default) =>
        PartitionedLinks.OpenAsync(name, Router.GetPartitionCountAsync(name, kind: null, cancellationToken), Links);

    /// <summary>Gets the calls that give the whole cluster a standby, or make it one.</summary>
    public StandbyCluster Standby => field ??= new(
        (message, token) => StandbyServer.CallAsync(message, new(IsOperator: true), token), Links);

    internal HostStandby StandbyServer => _control.Standby;

    internal StandbyAgent StandbyAgent => _control.Standby.Agent;

    internal LinkedGroup? FindLinks(string group) => _groups.Find(group)?.Links;

    /// <summary>Gets this node's replica of a custom state machine.</summary>
    /// <typeparam name="TMachine">The machine's type.</typeparam>
    /// <param name="group">The group's name.</param>
    /// <exception cref="GroupNotFoundException">There is no such machine on this host, or it has another
    /// type.</exception>
    public ReplicatedStateMachine<TMachine> StateMachine<TMachine>(string group)
        where TMachine : IStateMachine =>
        _groups.Find(group) is { Own: TMachine own } found
            ? new ReplicatedStateMachine<TMachine>(found.Client, own, _definition.Options.SessionTimeout)
            {
                Requests = found.Requests,
            }
            : throw Router.Missing(typeof(TMachine).Name, group);

    /// <summary>Lists this node's groups with their current status, in ordinal order of their names.</summary>
    public IReadOnlyList<GroupDescription> ListGroups() =>
    [
        .. _groups.All.Where(group => !KeptName.IsKept(group.Name)).Select(group => new GroupDescription(
            group.Record.Kind!.Value, group.Record.StateMachineType, group.Client.Status)),
    ];

    /// <summary>Creates a group on this node only. It remains after a restart, even if the host's definition lacks
    /// it.</summary>
    /// <param name="group">The definition. Make the same call on each member. The group elects a leader once a majority
    /// has it.</param>
    /// <param name="cancellationToken">Stops the wait; the group may still be created.</param>
    /// <returns>Completes when the group runs on this node, or immediately if it already does.</returns>
    /// <exception cref="ArgumentException">The definition is invalid, or a group of that name has another kind or other
    /// initial members.</exception>
    /// <exception cref="GroupRemovedException">A group of that name was removed from this node, and the name cannot be
    /// reused.</exception>
    /// <exception cref="ReplicationException">The disk is below its reserve, or failed.</exception>
    public Task CreateGroupAsync(GroupDefinition group, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(group);
        cancellationToken.ThrowIfCancellationRequested();
        return _control.Agent.CreatePerNodeAsync(group.ToRecord()).WaitAsync(cancellationToken);
    }

    /// <summary>Permanently deletes this node's replica of a group. Calls to it then throw
    /// <see cref="GroupRemovedException"/>, and writes in flight end as Indeterminate.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="cancellationToken">Stops the wait, but not the removal.</param>
    /// <returns>Whether the node had the group. It completes when the files are deleted.</returns>
    /// <exception cref="ReplicationException">The disk failed.</exception>
    /// <remarks>To keep the group on other nodes, first remove this member with <see cref="ChangeMembershipAsync"/>. To
    /// delete it everywhere, make this call on each member.</remarks>
    public Task<bool> RemoveGroupAsync(string group, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(group);
        cancellationToken.ThrowIfCancellationRequested();
        Placement.RefuseRemoval(group);
        return _parts.Changes.RemoveAsync(group).WaitAsync(cancellationToken);
    }

    /// <summary>Creates a store or log on every node, including those that are down or join later. Safe to
    /// retry.</summary>
    /// <param name="name">1 to 128 letters, digits, '.', '_', '-' or '/', starting with a letter or digit.</param>
    /// <param name="kind">A store or a log.</param>
    /// <param name="cancellationToken">Stops the wait; the group may still be created.</param>
    /// <returns>The new or existing group, once it serves on this node.</returns>
    /// <exception cref="ArgumentException">The name or the kind is invalid.</exception>
    /// <exception cref="CatalogException">The name is taken, a limit is reached, or the cluster has no record
    /// yet.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded, or this node is a witness.</exception>
    /// <remarks>A group of this name and kind from <see cref="CreateGroupAsync"/> or a restore is added to the catalog
    /// with its data.</remarks>
    public Task<StoreInfo> CreateStoreAsync(
        string name, GroupKind kind = GroupKind.KeyValueStore, CancellationToken cancellationToken = default) =>
        Catalog.CreateAsync(name, kind, approve: null, cancellationToken);

    /// <summary>Creates a store or log on some of the nodes, and returns when all its partitions serve. Safe to retry.
    /// </summary>
    /// <exception cref="ArgumentException">The name, kind or layout is invalid.</exception>
    /// <exception cref="CatalogException">The cluster refused; see <see cref="CatalogError"/>.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded. The store may still be created.</exception>
    public Task<StoreInfo> CreateStoreAsync(
        string name, GroupKind kind, StoreLayout layout, CancellationToken cancellationToken = default) =>
        Catalog.CreateWithLayoutAsync(name, kind, layout, cancellationToken);

    /// <summary>Lists the stores and logs of the cluster's catalog, linearizably, and this node's other ones.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>The stores and logs, in ordinal order of their names.</returns>
    /// <exception cref="ReplicationException">No majority responded, or this node is a witness.</exception>
    public Task<IReadOnlyList<StoreInfo>> ListStoresAsync(CancellationToken cancellationToken = default) =>
        Catalog.ListAsync(cancellationToken);

    /// <summary>Changes how many nodes hold a store or log while it serves, and waits until they do. Safe to retry.
    /// </summary>
    /// <param name="name">Its name. All partitions change together.</param>
    /// <param name="replicas">1 to 9, which places an unplaced group for good. Null puts a group with hand-chosen
    /// members on every node again; that also works for a declared state machine.</param>
    /// <param name="progress">Receives the placement up to five times a second while replicas move.</param>
    /// <param name="cancellationToken">Stops the wait; a recorded change continues.</param>
    /// <exception cref="ArgumentException">The name or the count is invalid.</exception>
    /// <exception cref="CatalogException">The name is unknown, too few nodes can hold the group, or the cluster has
    /// no record yet.</exception>
    /// <exception cref="ClusterException">The group cannot be placed, or the change is blocked or was replaced.
    /// </exception>
    /// <exception cref="QuorumUnavailableException">No majority responded, or this node is not a member.</exception>
    public async Task UpdateStoreAsync(
        string name, int? replicas, IProgress<ClusterPlacement>? progress = null,
        CancellationToken cancellationToken = default)
    {
        await Catalog.Counts.SetAsync(name, replicas, cancellationToken).ConfigureAwait(false);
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
    /// <returns>Whether this call deleted it. The data is then gone from this node; the others follow.</returns>
    /// <exception cref="CatalogException">The group exists, but is not in the catalog.</exception>
    /// <exception cref="QuorumUnavailableException">No majority responded, or this node is a witness.</exception>
    public Task<bool> DeleteStoreAsync(
        string name, GroupId id = default, CancellationToken cancellationToken = default) =>
        Catalog.DeleteAsync(name, id, cancellationToken);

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
        new PurgeRun(Purges.RunRoundAsync, _definition.TimeProvider)
            .RunAsync(names, options, progress, cancellationToken);

    internal HostPurge Purges => _control.Purge;

    /// <summary>Gets the calls that add, drain and remove nodes, and balance the placed replicas.</summary>
    public ClusterAdmin Cluster => field ??= new(ClusterCalls, Enrollment, _definition.TimeProvider);

    internal NodeEnrollment Enrollment => field ??= new(_definition, _control.Placement, ClusterCalls);

    internal ClusterCalls ClusterCalls => _control.Cluster;

    internal RecoveryCalls Recovery => _control.Recovery;

    internal CatalogCalls Catalog => _control.Calls;

    internal RecordStatus Record => _control.Agent.Record;

    internal HostPlacement Placement => _control.Placement;

    /// <summary>Gets the replicated catalog's own group; null if this node has none.</summary>
    internal HostedGroup? CatalogGroup => _groups.Catalog;

    /// <summary>Adds a backup to a location while the cluster serves.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="options">What to back up; by default all groups, in full.</param>
    /// <param name="cancellationToken">Cancels the backup and removes its files.</param>
    /// <returns>The backup. It includes every write acknowledged before the call.</returns>
    /// <exception cref="ReplicationException">No backup was made, or a partial one; see
    /// <see cref="BackupException"/>.</exception>
    public async Task<BackupInfo> BackupAsync(
        IBackupStorage storage, BackupOptions? options = null, CancellationToken cancellationToken = default)
    {
        BackupInfo backup = await BackupWriter.CreateAsync(
            _parts.AllGroups, storage, options ?? new(), _definition.TimeProvider, cancellationToken)
            .ConfigureAwait(false);
        foreach (string warning in backup.Warnings)
        {
            _definition.LoggerFactory.CreateLogger("Replication").BackupWarning(backup.Number, warning);
        }

        return backup;
    }

    /// <summary>Gets what this node knows about the backup schedule; null without one, and on a witness.</summary>
    public BackupScheduleStatus? BackupStatus => _parts.Backups?.Status;

    internal ScheduledNode NodeFor(BackupScheduleOptions schedule) => _parts.NodeFor(schedule);

    internal HostBackupSource BackupSource => _parts.BackupSource;

    internal GroupChanges Changes => _parts.Changes;

    internal ReplicaHostDefinition Definition => _definition;

    internal DormantGroups Dormant => _runtime.Dormant;

    internal LeaderPoll Leaders => _runtime.Router.Leaders;

    internal MemoryBudget Memory => _groups.Memory;

    internal RequestMemory RequestMemory => _groups.Memory.Requests;

    internal HostVitals Vitals => _runtime.Vitals;

    internal ReplicationMetrics Metrics => _runtime.Metrics;

    internal HostScrub Scrub => _runtime.Scrub!;

    internal OutboxMonitor Outboxes => _runtime.Outboxes;

    internal Hosting.ITransport Network => _definition.Transport;

    internal HostedGroup? FindGroup(string group) => _groups.Find(group);

    /// <summary>Gets the status of a group on this node, as of its last step.</summary>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    public GroupStatus Status(string group) => Find(group).Client.Status;

    /// <summary>Waits until this node has applied everything that a group committed before the call. This is the wait
    /// of a linearizable read; it writes nothing.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Completes when a majority has confirmed the leader and this node has caught up.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    /// <exception cref="QuorumUnavailableException">That did not happen within
    /// <see cref="ReplicaHostOptions.ReadTimeout"/>.</exception>
    public async Task ReadBarrierAsync(string group, CancellationToken cancellationToken = default) =>
        await Find(group).Client.ReadIndexAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);

    /// <summary>Hands the leadership of a group to another voter, if this node is the leader.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="target">The new leader; <c>NodeId.None</c> for the most up-to-date voter.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Whether another node is known to lead. The call waits at most twice the longest election
    /// timeout.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    /// <exception cref="ArgumentException">The target is not a voter of the group.</exception>
    public async Task<bool> TransferLeadershipAsync(string group, NodeId target,
        CancellationToken cancellationToken = default)
    {
        HostedGroup found = Find(group);
        NodeId leader = await LeaderTransfer.RunAsync(_definition, _runtime, found, target, cancellationToken)
            .ConfigureAwait(false);
        if (!leader.IsNone && leader == target && found.Record.IsPlaced)
        {
            _control.LeaderChosen(found, leader);
        }

        return !leader.IsNone;
    }

    /// <summary>Changes the members of one group. Call it on any member.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="change">The nodes to add and remove.</param>
    /// <param name="cancellationToken">Stops the wait. The change may still complete, and the call can be
    /// repeated.</param>
    /// <returns>The committed members. The call waits without a timeout for new voters to catch up. They must be
    /// running, on a directory from <see cref="DataDirectory.InitializeToJoin"/>.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    /// <exception cref="ArgumentException">No voter would remain.</exception>
    /// <exception cref="QuorumUnavailableException">This node is not a member, no leader reached a majority in time, or
    /// the leader refused the change.</exception>
    /// <remarks>Each group has its own members, so repeat the call for each group.</remarks>
    public async Task<Membership> ChangeMembershipAsync(
        string group, MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        await ClusterCalls.CheckDirectChangeAsync(group, change, cancellationToken).ConfigureAwait(false);
        return await ClusterCalls.ChangeGroupAsync(Find(group), change, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops the node: refuses new calls, hands over its leaderships, flushes and closes. Pending writes
    /// commit or end as Indeterminate.</summary>
    /// <remarks>Its log producers first send their buffered records, unless they stall for 10 s.</remarks>
    /// <returns>Completes when everything is closed, within 10 s. Further calls wait for the same stop.</returns>
    /// <exception cref="StorageFailedException">The disk hangs. The files and the lock stay open until the process
    /// ends.</exception>
    public ValueTask DisposeAsync() => _parts.DisposeAsync();

    private HostedGroup Find(string group)
    {
        ArgumentNullException.ThrowIfNull(group);
        return _groups.Find(group) ?? throw Router.Missing("group", group);
    }
}
