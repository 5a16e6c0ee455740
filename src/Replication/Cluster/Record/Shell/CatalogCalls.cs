using Replication.Cluster.Placement.Shell;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record.Shell;

/// <summary>Creates, lists and deletes the cluster's stores and logs. Thread-safe.</summary>
internal sealed class CatalogCalls(
    CatalogContext host, CatalogReplica replica, CatalogClient client, PlacedStores placed, StoreSurvey survey)
{
    /// <summary>Gets or sets what changes replica counts. It is set before any call.</summary>
    public ReplicaCounts Counts { get; set; } = null!;

    /// <summary>Gets or sets what gives the histories that a deletion of some groups records for the standby. It is
    /// set before any call, and may refuse the deletion by throwing.</summary>
    public Func<string[], CancellationToken, Task<Dictionary<string, DeletedHistory>>> PrepareDeletion { get; set; } =
        null!;

    private CatalogState Applied => host.Groups.CatalogMachine.State;

    public static string ExplainPartitionDeletion(string group) =>
        $"'{group}' is one partition, and cannot be deleted alone. Delete '{PartitionName.StoreOf(group)}' to delete "
        + "all its partitions.";

    /// <summary>Tells whether a node is a member of one of this node's groups.</summary>
    public bool IsMember(NodeId node) => host.Nodes().Contains(node);

    /// <param name="name">The name.</param>
    /// <param name="kind">The kind.</param>
    /// <param name="approve">Is given the members of a new group, and may refuse them by throwing.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    public Task<StoreInfo> CreateAsync(
        string name, GroupKind kind, Func<Membership, Task>? approve, CancellationToken cancellationToken)
    {
        CatalogArguments.Check(name, kind);
        return client.RunAsync(token => CreateCheckedAsync(name, kind, new(), approve, token), cancellationToken);
    }

    public Task<StoreInfo> CreateWithLayoutAsync(
        string name, GroupKind kind, StoreLayout layout, CancellationToken cancellationToken)
    {
        CatalogArguments.Check(name, kind);
        StoreLayout.Check(name, layout);
        return layout.IsPlaced
            ? client.RunAsync(token => placed.CreateAsync(name, kind, layout, token), cancellationToken)
            : CreateAsync(name, kind, approve: null, cancellationToken);
    }

    /// <summary>Creates the restored copy that <see cref="StoreLayout.Origin"/> names, unless it exists.</summary>
    public Task<StoreInfo> CreateRestoredAsync(
        string name, GroupKind kind, StoreLayout layout, Func<Membership, Task> approve,
        CancellationToken cancellationToken) => client.RunAsync(
            token => layout.IsPlaced
                ? placed.CreateAsync(name, kind, layout, token)
                : CreateCheckedAsync(name, kind, layout, approve, token),
            cancellationToken);

    public Task<IReadOnlyList<StoreInfo>> ListAsync(CancellationToken cancellationToken) =>
        client.RunAsync<IReadOnlyList<StoreInfo>>(
            async token =>
            {
                await client.ReadAsync(token).ConfigureAwait(false);
                GroupRecord[] hosted = [.. host.Groups.All.Select(group => group.Record)];
                CatalogState state = replica.State;
                IEnumerable<StoreInfo> others = hosted
                    .Where(group => group.Kind != GroupKind.StateMachine && !state.Groups.ContainsKey(group.Name)
                        && !state.Removed.Contains(group.Id) && !state.WasRenamed(group.Id))
                    .Select(each => InfoOf(each) with { IsInCatalog = false, IsDeclared = host.Declares(each.Name) });
                return
                [
                    .. StoreListing.Of(state).Select(store => Describe(store, state.GroupsOf(store.Name)))
                        .Concat(others)
                        .OrderBy(store => store.Name, StringComparer.Ordinal),
                ];
            },
            cancellationToken);

    public Task<bool> DeleteAsync(string name, GroupId id, CancellationToken cancellationToken)
    {
        CatalogArguments.CheckLength(name);
        return client.RunAsync(token => DeleteCheckedAsync(name, id, token), cancellationToken);
    }

    /// <summary>Records the epoch floors of this node's restore or recovery, so that they bind every member.</summary>
    public async Task ShareFloorsAsync(CancellationToken token)
    {
        if (host.Groups.Catalog is { } catalog && CatalogContext.MembersOf(catalog).MayLead(host.Self))
        {
            foreach (GroupRecord floor in host.FindUnsharedFloors(replica.State))
            {
                await ProposeAsync(floor, token).ConfigureAwait(false);
            }
        }
    }

    private static StoreInfo InfoOf(GroupRecord group) =>
        new(group.Name, group.Kind!.Value, group.Id, true) { Origin = group.Origin };

    private static CatalogException Conflict(string message) => new(CatalogError.NameConflict, message);

    private static string Name(NodeId[] nodes) => $"node{(nodes.Length == 1 ? "" : "s")} {string.Join(", ", nodes)}";

    private static string ExplainDeclared(string name, params NodeId[] nodes) =>
        $"'{name}' is in the startup definition of {Name(nodes)}, so the catalog does not delete it. Deploy "
        + "without the declaration first.";

    private async Task<StoreInfo> CreateCheckedAsync(
        string name, GroupKind kind, StoreLayout layout, Func<Membership, Task>? approve, CancellationToken token)
    {
        while (true)
        {
            HostedGroup catalog = await client.ReadForCreationAsync(name, token).ConfigureAwait(false);
            if (replica.State.GroupsOf(name) is [{ WasUpdated: true }])
            {
                return await placed.CreateAsync(name, kind, layout, token).ConfigureAwait(false);
            }

            if (replica.State.GroupsOf(name) is [var listed, ..])
            {
                StoreListing.Require(StoreListing.InfoOf(listed), kind, layout);
                if (listed.Source == GroupSource.Declared && host.Declares(name))
                {
                    throw DefinedAtStartup(name);
                }

                return await OpenAsync(listed.Group, token).ConfigureAwait(false);
            }

            await replica.ReconcileAsync(name, token).ConfigureAwait(false);
            if (replica.State.Local.GetValueOrDefault(name) is { Source: GroupSource.Declared })
            {
                throw Conflict($"'{name}' already exists as a state machine. Choose another name.");
            }

            if (replica.State.GroupsOf(name) is [])
            {
                GroupRecord? group = FindAdoptable(name, kind);
                if (group is null)
                {
                    group = await NewGroupAsync(catalog, name, kind, approve, token).ConfigureAwait(false);
                    group = group with { Origin = layout.Origin };
                }

                StoreListing.Require(InfoOf(group), kind, layout);
                await ProposeAsync(group, token).ConfigureAwait(false);
            }
        }
    }

    private GroupRecord? FindAdoptable(string name, GroupKind kind)
    {
        GroupRecord? own = host.Groups.Find(name)?.Record;
        if (own is not null && own.Kind != kind)
        {
            throw Conflict($"'{name}' already exists on node {host.Self} as a {own.Kind}. Choose another name.");
        }

        return own is null ? null : !host.Declares(name) ? own with { IsSeeded = false } : throw DefinedAtStartup(name);
    }

    private CatalogException DefinedAtStartup(string name) =>
        Conflict($"'{name}' already exists: it is in the startup definition of node {host.Self}. Choose another name.");

    // Programs delete what is listed as in the catalog, so a declared store must not be, although it is recorded there.
    // That includes one that only the next version of the application declares.
    private StoreInfo Describe(StoreInfo store, CatalogChange[] groups) =>
        groups is [{ Source: GroupSource.Declared }] || IsDeclared(groups)
            ? store with { IsInCatalog = store.Replicas is not null, IsDeclared = true }
            : store;

    private bool IsDeclared(CatalogChange[] groups) =>
        groups is [{ Group: { IsFromCatalog: false } only }] && host.Declares(only.Name);

    // A silent node may be running, and a deletion cannot be undone.
    private async Task RequireUndeclaredAsync(string name, CancellationToken token)
    {
        (NodeId[] declaring, NodeId[] silent) = await survey.FindDeclaringAsync(name, token).ConfigureAwait(false);
        if (declaring.Length > 0)
        {
            throw Conflict(ExplainDeclared(name, declaring));
        }

        if (silent.Length > 0)
        {
            throw new CatalogException(
                CatalogError.MembersNotReady,
                $"'{name}' cannot be deleted: {Name(silent)} did not respond, and may still declare it. Start, replace "
                    + "or remove each such node first.");
        }
    }

    private async Task<GroupRecord> NewGroupAsync(
        HostedGroup catalog, string name, GroupKind kind, Func<Membership, Task>? approve, CancellationToken token)
    {
        CatalogClient.ThrowIfFull(Applied.Judge(new(new GroupRecord(default, name, kind), 0)), name);
        if (host.Groups.MemoryRefusal(name) is { } refusal)
        {
            throw new CatalogException(CatalogError.LimitReached, refusal);
        }

        Membership members = new(CatalogContext.MembersOf(catalog).Members);
        await (approve?.Invoke(members) ?? Task.CompletedTask).ConfigureAwait(false);
        return host.WithFirstEpoch(
            replica.State, new(CatalogContext.NewId(), name, kind) { Founders = members, IsFromCatalog = true });
    }

    // Waits until the group serves on this node.
    private async Task<StoreInfo> OpenAsync(GroupRecord listed, CancellationToken token)
    {
        string name = listed.Name;
        await replica.ReconcileAsync(name, token).ConfigureAwait(false);
        if (host.Groups.Find(name) is not { } group || group.Id != listed.Id)
        {
            throw Conflict(replica.State.Removed.Contains(listed.Id)
                ? $"'{name}' was deleted during this call."
                : $"'{name}' is in the catalog, but node {host.Self} has removed it or has another group of that name. "
                    + "Use it through another node, or delete it and create it again.");
        }

        if (CatalogContext.MembersOf(group).Find(host.Self) is not null)
        {
            await client.WaitForLeaderAsync(group, token).ConfigureAwait(false);
        }

        return InfoOf(listed);
    }

    private async Task<bool> DeleteCheckedAsync(string name, GroupId id, CancellationToken token)
    {
        await client.RequireRecordAsync(token).ConfigureAwait(false);
        GroupRecord? own = host.Groups.Find(name)?.Record;
        CatalogState state = replica.State;
        CatalogChange[] groups = state.GroupsOf(name);
        GroupRecord? listed = groups.FirstOrDefault()?.Group;
        if (IsDeclared(groups))
        {
            throw Conflict(ExplainDeclared(name, host.Self));
        }

        if (listed is null && state.Groups.ContainsKey(name))
        {
            throw Conflict(ExplainPartitionDeletion(name));
        }

        if (listed is null && own is not null && !state.Removed.Contains(own.Id) && (id == default || id == own.Id))
        {
            throw Conflict(host.Declares(name)
                ? ExplainDeclared(name, host.Self)
                : $"'{name}' is not in the catalog. Create it once to add it, which keeps its data. Then delete it.");
        }

        if (groups is [{ Source: GroupSource.Declared } declared] && (id == default || id == declared.Group.Id))
        {
            await RequireUndeclaredAsync(name, token).ConfigureAwait(false);
        }

        bool isDeleted = listed is not null && (id == default || id == listed.Id)
            && await RemoveAsync(name, groups, token).ConfigureAwait(false);
        if (listed is not null)
        {
            await client.ReadAsync(token).ConfigureAwait(false);
        }

        await replica.ReconcileAsync(name, token).ConfigureAwait(false);
        return isDeleted;
    }

    private async Task<bool> RemoveAsync(string name, CatalogChange[] groups, CancellationToken token)
    {
        GroupRecord[] removals = groups[0].Group is { IsPlaced: false } listed
            ? [await host.RemovalOfAsync(listed, token).ConfigureAwait(false)]
            : await placed.RemovalsOfAsync(name, groups, token).ConfigureAwait(false);
        Dictionary<string, DeletedHistory> histories =
            await PrepareDeletion(Array.ConvertAll(removals, each => each.Name), token).ConfigureAwait(false);
        CatalogChange[] changes = Array.ConvertAll(
            removals,
            each => new CatalogChange(each, host.Incarnation) { History = histories.GetValueOrDefault(each.Name) });
        return await client.ChangeAsync(name, changes, token).ConfigureAwait(false);
    }

    private Task<bool> ProposeAsync(GroupRecord group, CancellationToken token) =>
        client.ChangeAsync(group.Name, [new(group, host.Incarnation)], token);
}
