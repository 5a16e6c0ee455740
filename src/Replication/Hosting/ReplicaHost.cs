using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Shell;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Recovery.Shell;
using Replication.Cluster.Standby.Shell;
using Replication.Diagnostics;
using Replication.Encryption;
using Replication.Errors;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Groups;
using Replication.Groups.Resources;
using Replication.Invoking.Routing;
using Replication.Kv;
using Replication.Log;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Runtime.Scrubbing;
using Replication.StateMachines;
using Replication.Storage.Identity;

namespace Replication.Hosting;

/// <summary>A node: many groups over one write-ahead log, one data directory and one connection per peer.</summary>
/// <remarks>
/// Callable from any thread. After a disk error, a broken invariant or an exception of a state machine the host is
/// faulted for
/// good: every pending and later call fails (StorageFailedException after a disk error; writes in flight end as
/// Indeterminate),
/// its connections close, the process lives on.
/// </remarks>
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

    /// <summary>Gets this node.</summary>
    public NodeId NodeId => _definition.Options.NodeId;

    internal string? ClusterName => _definition.Options.ClusterName;

    /// <summary>Gets the error that stopped the host; null while it is well.</summary>
    public Exception? Fault => _runtime.Fault;

    /// <summary>Gets a token that fires when the host is faulted.</summary>
    public CancellationToken Faulted => _runtime.Faulted;

    /// <summary>Gets whether <see cref="DisposeAsync"/> has been called.</summary>
    public bool IsStopping => _parts.IsStopping;

    /// <summary>Gets how long this host has been there, by the clock that its timeouts and leases follow. Sleep
    /// counts on Windows, macOS and 64-bit Linux. Callable from any thread.</summary>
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

    /// <summary>Starts a host: recovers every group from the data directory, then joins the cluster.</summary>
    /// <param name="definition">Settings, groups and the parts below.</param>
    /// <param name="cancellationToken">Stops the start.</param>
    /// <returns>The running host; dispose it to stop.</returns>
    /// <exception cref="ArgumentException">A setting is out of its bounds, a group name is taken twice or by another
    /// group's identity, or two groups share a state machine instance.</exception>
    /// <exception cref="ReplicationException">The data directory can't be used: damaged, or with groups that are
    /// defined as another kind.</exception>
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

    /// <summary>Gets a key-value store.</summary>
    /// <param name="group">The name it was defined with.</param>
    /// <returns>The store.</returns>
    /// <exception cref="GroupNotFoundException">There is no such store on this host.</exception>
    public KeyValueStore KeyValueStore(string group) =>
        _groups.Find(group)?.Store ?? throw Router.Missing("key-value store", group);

    /// <summary>Gets a replicated log.</summary>
    /// <param name="group">The name it was defined with.</param>
    /// <returns>The log.</returns>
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

    /// <summary>Gets a user's state machine.</summary>
    /// <typeparam name="TMachine">The machine's type.</typeparam>
    /// <param name="group">The name it was defined with.</param>
    /// <returns>The machine as a group.</returns>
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

    /// <summary>Lists the groups: those that the host was defined with, and those that were created while it
    /// ran.</summary>
    /// <returns>What each is on this node at this moment, in ordinal order of the names.</returns>
    public IReadOnlyList<GroupDescription> ListGroups() =>
    [
        .. _groups.All.Where(group => !KeptName.IsKept(group.Name)).Select(group => new GroupDescription(
            group.Record.Kind!.Value, group.Record.StateMachineType, group.Client.Status)),
    ];

    /// <summary>Creates a group on this node, durably: it is there again after a restart, whether the host's definition
    /// names it or not.</summary>
    /// <param name="group">The group. Make the same call on each of its nodes; it has a leader as soon as a majority of
    /// its members have it.</param>
    /// <param name="cancellationToken">Stops the wait; the group may be created nevertheless.</param>
    /// <returns>Completes when the group runs here; at once if it is there already.</returns>
    /// <exception cref="ArgumentException">The definition contradicts itself, or there is a group of that name which is
    /// something else or began with other members.</exception>
    /// <exception cref="GroupRemovedException">A group of that name was removed from this node: names are not used
    /// again.</exception>
    /// <exception cref="ReplicationException">The disk is below its reserve, or failed.</exception>
    public Task CreateGroupAsync(GroupDefinition group, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(group);
        cancellationToken.ThrowIfCancellationRequested();
        return _control.Agent.CreatePerNodeAsync(group.ToRecord()).WaitAsync(cancellationToken);
    }

    /// <summary>Removes a group from this node with all its data, for good. Calls on it end with
    /// <see cref="GroupRemovedException"/>, writes under way as Indeterminate.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="cancellationToken">Stops the wait; the group is removed nevertheless.</param>
    /// <returns>Whether the group was here. Completes when its files are gone.</returns>
    /// <exception cref="ReplicationException">The disk failed.</exception>
    /// <remarks>Other members count this node as lost. If the group is to live on there, let this node go by
    /// <see cref="ChangeMembershipAsync"/> first; if not, make the same call on each of them.</remarks>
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
    /// <exception cref="Errors.ReplicationException">No backup was made, or a partial one; see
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

    /// <summary>Gets what a group is on this node.</summary>
    /// <param name="group">Its name.</param>
    /// <returns>A copy as of the group's last turn.</returns>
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

    /// <summary>Hands the leadership of a group over, if this node leads it (thesis §3.10).</summary>
    /// <param name="group">Its name.</param>
    /// <param name="target">The node that shall lead; none picks the most up-to-date one.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>Whether another node is known to lead when the call returns, at the latest after twice the longest
    /// election timeout.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    /// <exception cref="ArgumentException">The target is no voter of it.</exception>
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

    /// <summary>Changes which nodes belong to a group (thesis §4.3). Callable on any member.</summary>
    /// <param name="group">Its name.</param>
    /// <param name="change">Who comes and who goes, all at once.</param>
    /// <param name="cancellationToken">Stops the wait; what was begun may still happen, and the call may be made
    /// again.</param>
    /// <returns>The members after it, committed. The call waits for new voters to catch up as long as it takes: they
    /// must run, in a directory made by <see cref="DataDirectory.InitializeToJoin"/>.</returns>
    /// <exception cref="GroupNotFoundException">There is no such group on this host.</exception>
    /// <exception cref="ArgumentException">Nobody would be left to vote.</exception>
    /// <exception cref="QuorumUnavailableException">This node is no member of the group, no leader confirmed itself in
    /// time, or the leader refused for a reason that waiting doesn't mend.</exception>
    /// <remarks>Each group of a host has members of its own: change them one after the other.</remarks>
    public async Task<Membership> ChangeMembershipAsync(
        string group, MembershipChange change, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        await ClusterCalls.CheckDirectChangeAsync(group, change, cancellationToken).ConfigureAwait(false);
        return await ClusterCalls.ChangeGroupAsync(Find(group), change, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops: refuses new work, hands leadership over, flushes, closes. Pending writes end as committed or
    /// Indeterminate.</summary>
    /// <remarks>Before that, the producers of its logs send their records, unless they stall for 10 s.</remarks>
    /// <returns>Completes when everything is closed, within 10 s; called again it is the same stop.</returns>
    /// <exception cref="StorageFailedException">The disk hangs: files and lock stay open until the process
    /// ends.</exception>
    public ValueTask DisposeAsync() => _parts.DisposeAsync();

    private HostedGroup Find(string group)
    {
        ArgumentNullException.ThrowIfNull(group);
        return _groups.Find(group) ?? throw Router.Missing("group", group);
    }
}
