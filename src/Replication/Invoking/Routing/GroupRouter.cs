using Replication.Backup.Creating;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Errors;
using Replication.Geo;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Sessions;
using Replication.Transport.InMemory;

namespace Replication.Invoking.Routing;

/// <summary>Tells where a host's calls to a group go. Thread-safe.</summary>
/// <remarks>Its view may be stale. That costs only a retry, because a replica refuses calls unless it is a member.
/// </remarks>
internal sealed class GroupRouter : IGroupAccess
{
    private static readonly TimeSpan RefreshTimeout = TimeSpan.FromSeconds(1);

    private readonly HandleCache<IKeyValueStore> _stores;
    private readonly HandleCache<IReplicatedLog> _logs;
    private readonly ReplicaHostDefinition _definition;
    private readonly HostedGroups _groups;
    private readonly DormantGroups _dormant;
    private readonly HostPlacement _placement;
    private readonly IBackupSource _backups;
    private readonly Func<bool> _isStopping;

    public GroupRouter(
        ReplicaHostDefinition definition, HostedGroups groups, DormantGroups dormant, HostPlacement placement,
        IBackupSource backups, Func<bool> isStopping)
    {
        (_definition, _groups, _dormant, _placement) = (definition, groups, dormant, placement);
        (_backups, _isStopping) = (backups, isStopping);
        (_stores, _logs) = (new(group => RouteStore(group)), new(group => RouteLog(group)));
        (definition.Transport as InMemoryTransport)?.Owner = this;
    }

    public TimeProvider Time => _definition.TimeProvider;

    /// <summary>Gets how long a call looks for a replica.</summary>
    public TimeSpan CallTimeout => _definition.Options.WriteTimeout;

    public ClusterView View => _placement.View;

    /// <summary>Gets the names that a policy can use. A name may appear twice.</summary>
    public IEnumerable<string> StoreNames
    {
        get
        {
            foreach (string group in _groups.Names)
            {
                yield return IsUnplaced(group) ? group : PartitionName.StoreOf(group);
            }

            foreach (StoreView store in View.Stores)
            {
                yield return store.Info.Name;
            }
        }
    }

    IBackupSource IGroupAccess.Backups => _backups;

    private NodeId Self => _definition.Options.NodeId;

    private bool IsFounder => _definition.Directory.Founders.Count > 0;

    // Clients may already call its address, which was that of the node that it replaces.
    private bool IsJoining => !IsFounder
        && !_groups.Names.Any(group => _groups.Find(group)?.Client.Status.Raft.Membership.Find(Self) != null);

    public bool IsPlaced(string group) => _groups.Find(group)?.Record.IsPlaced ?? _placement.IsPlaced(group);

    /// <summary>Tells whether this node hosts a group that is not placed.</summary>
    public bool IsUnplaced(string group) => _groups.Find(group) is { Record.IsPlaced: false };

    /// <summary>Tells whether another node may have to serve a name.</summary>
    public bool MayRoute(string name) =>
        (_groups.Catalog is not null || !IsFounder) && name.Length is > 0 and <= 128
            && !IsUnplaced(name);

    public bool Serves(string group) => _groups.Find(group) is { Client.Presence: null or { IsServingVoter: true } };

    public NodeId LeaderOf(string group) => _groups.Find(group)?.Client.Status.Raft.Leader ?? NodeId.None;

    public bool Knows(string name) => _groups.Find(name) is not null || IsPlaced(name)
        || View.FindStore(name) is not null || PartitionCountOf(name) is not null;

    // After a restart, the node's replicas may know a store before its copy of the catalog does.
    public int? PartitionCountOf(string name) =>
        IsUnplaced(name) || IsPlaced(name) ? null
        : View.FindStore(name) is { } store ? store.Info.Partitions
        : _groups.Names.Where(group => group.StartsWith(name, StringComparison.Ordinal) && IsPlaced(group))
            .Max(group => PartitionName.TryParse(group, out var own) && own.Store == name ? own.Count : (int?)null);

    public GroupKind? KindOf(string name) => View.FindStore(name)?.Info.Kind;

    public async Task<int?> GetPartitionCountAsync(string name, GroupKind? kind, CancellationToken token)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        await RefreshIfUnknownAsync(name, token).ConfigureAwait(false);
        CatalogArguments.RequireKind(name, kind, KindOf(name));
        return PartitionCountOf(name);
    }

    /// <summary>Catches up with the catalog before a name is reported as unknown.</summary>
    /// <exception cref="QuorumUnavailableException">The name may be that of a placed group.</exception>
    public async Task RefreshIfUnknownAsync(string name, CancellationToken token)
    {
        bool hasCatalog = _groups.Catalog is not null;
        if ((!hasCatalog && IsFounder) || Knows(name))
        {
            return;
        }

        if (!hasCatalog)
        {
            if (IsJoining)
            {
                throw Unavailable($"Node {Self} has not joined its cluster, so it cannot look for '{name}'.");
            }

            return;
        }

        using CancellationTokenSource limit = new(RefreshTimeout, Time);
        using CancellationTokenRegistration link = token.Register(limit.Cancel);
        try
        {
            await _placement.ReadAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception e) when (e is QuorumUnavailableException or OperationCanceledException)
        {
            token.ThrowIfCancellationRequested();
            if (!Knows(name) && (View.Catalog.HasPlaced || PartitionName.TryParse(name, out _)
                || _groups.Names.Any(IsPlaced) || IsJoining))
            {
                throw Unavailable($"Node {Self} cannot read the catalog to look for '{name}'.");
            }
        }
    }

    // The handle of an unplaced group belongs to that group, which may be placed while the handle is in use.
    public IKeyValueStore OpenStore(string group) => FindUnplaced(group) switch
    {
        null => PartitionCountOf(group) is null ? _stores[group] : throw Missing("key-value store", group),
        { Store: not null } own => own.RoutedStore ??= RouteStore(group, new(own, this)),
        _ => throw Missing("key-value store", group),
    };

    public IReplicatedLog OpenLog(string group) => FindUnplaced(group) switch
    {
        null => PartitionCountOf(group) is null ? _logs[group] : throw Missing("replicated log", group),
        { Log: not null } own => own.RoutedLog ??= RouteLog(group, new(own, this)),
        _ => throw Missing("replicated log", group),
    };

    public GroupLinks Links(string group) => !IsPlaced(group)
        ? ((IGroupAccess)this).Links(group)
        : new((message, token) =>
            new RoutedCalls<GroupLinks>(this, group, (at, name) => at.Links(name)) { HasLongCalls = true }
                .CallAsync((links, end) => links.SendAsync(message, end), token));

    public IBackupSource BackupSourceOf(string group) =>
        (Find(group, attempt: 0) ?? throw Unreachable(group)).Backups;

    /// <summary>Finds who serves a group; null if no replica can be reached now.</summary>
    public IGroupAccess? Find(string group, int attempt)
    {
        if (Serves(group) || !IsPlaced(group))
        {
            return this;
        }

        // A stopping node still routes calls while its producers send their last records.
        if (_definition.Producers.Aborted.IsCancellationRequested)
        {
            throw new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped.");
        }

        if (View.FindGroup(group) is { IsLost: true })
        {
            throw new QuorumUnavailableException(ClusterView.DescribeLoss(group), RejectReason.NoQuorum, NodeId.None);
        }

        if (_definition.Transport is not InMemoryTransport memory)
        {
            return _definition.Transport is IRoutingTransport network
                ? network.Peers
                : throw new NotSupportedException(
                    $"Node {Self} does not serve '{group}', and its transport cannot carry calls to other "
                    + "nodes. Use GrpcTransport, or a ReplicationClient.");
        }

        GroupRouter[] replicas =
        [
            .. (View.FindGroup(group)?.Members ?? []).Select(member => memory.OwnerOf(member.Id)).OfType<GroupRouter>()
                .Where(peer => !peer._isStopping() && peer.Serves(group))
                .OrderBy(peer => peer.LeaderOf(group) != peer.Self),
        ];
        return replicas is [] ? null : replicas[attempt % replicas.Length];
    }

    /// <summary>Explains why this host does not have a group.</summary>
    public GroupNotFoundException Missing(string kind, string group) =>
        PartitionCountOf(group) is int count
            ? new PartitionedNameException(group, count)
            : new GroupNotFoundException(
                group,
                _groups.Find(group) is null && IsPlaced(group)
                    ? $"Group '{group}' is placed on other nodes. Use OpenStore or OpenLog, which work on any node."
                    : _dormant.Find(group) is not null ? DormantGroups.Explain(group)
                    : View.Catalog.WasDeleted(group) && View.Catalog.Find(group) is null
                        ? $"There is no {kind} '{group}': it was deleted, and a declaration does not bring it back. "
                            + "Create it again with 'replication store create'."
                    : $"There is no {kind} '{group}' on this host; its groups are: {string.Join(", ", _groups.Names)}. "
                        + "Correct the name, or create it.");

    public QuorumUnavailableException Unreachable(string group) =>
        Unavailable($"Node {Self} cannot reach a replica of '{group}'.");

    IKeyValueStore IGroupAccess.Store(string group) => Hosted(group)?.Store ?? throw Missing("key-value store", group);

    IReplicatedLog IGroupAccess.Log(string group) => Hosted(group)?.Log ?? throw Missing("replicated log", group);

    GroupLinks IGroupAccess.Links(string group) =>
        Hosted(group)?.Links?.Operator ?? throw Missing("linkable group", group);

    WriteBasis IGroupAccess.BasisOf(string group) =>
        _groups.Find(group) is { } own ? own.Store?.WriteBasis ?? own.Log?.WriteBasis ?? default : default;

    private static QuorumUnavailableException Unavailable(string problem) =>
        new(problem + " Check that the other nodes are running, and retry.", RejectReason.NoQuorum, NodeId.None);

    private HostedGroup? Hosted(string group) =>
        _groups.Find(group) ?? (IsPlaced(group) ? throw GroupRemovedException.Moved(group) : null);

    private HostedGroup? FindUnplaced(string group)
    {
        ArgumentException.ThrowIfNullOrEmpty(group);
        return _groups.Find(group) is { Record.IsPlaced: false } own ? own : null;
    }

    private InvokedStore RouteStore(string group, OwnGroup? own = null) =>
        new(group, new RoutedCalls<IKeyValueStore>(this, group, (at, name) => at.Store(name), own));

    private InvokedLog RouteLog(string group, OwnGroup? own = null) => new(
        group, new RoutedCalls<IReplicatedLog>(this, group, (at, name) => at.Log(name), own), _definition.Producers);
}
