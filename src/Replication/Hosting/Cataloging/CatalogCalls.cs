using Replication.Catalog;
using Replication.Errors;
using Replication.Primitives;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Hosting.Cataloging;

/// <summary>Creates, lists and deletes the cluster's stores and logs. Thread-safe.</summary>
internal sealed class CatalogCalls(
    CatalogContext host, CatalogReplica replica, CatalogFounder founder, CatalogFollower follower,
    CancellationToken stopping)
{
    private CatalogState Applied => host.Groups.CatalogMachine.State;

    /// <summary>Checks the arguments of a creation.</summary>
    /// <exception cref="ArgumentException">One is invalid.</exception>
    public static void Check(string name, GroupKind kind)
    {
        CheckLength(name);
        if (!char.IsLetterOrDigit(name[0]) || !name.All(c => char.IsLetterOrDigit(c) || c is '.' or '_' or '-' or '/'))
        {
            throw new ArgumentException(
                $"The name '{string.Concat(name.Select(c => char.IsControl(c) || char.IsSurrogate(c) ? '?' : c))}' is "
                    + "invalid. Start with a letter or digit, and use only letters, digits, '.', '_', '-' and '/'.",
                nameof(name));
        }

        if (kind is not (GroupKind.KeyValueStore or GroupKind.ReplicatedLog))
        {
            throw new ArgumentException(
                $"The catalog holds stores and logs, but the kind is {kind}. Create a state machine on each node with "
                    + "CreateGroupAsync.",
                nameof(kind));
        }
    }

    /// <exception cref="ArgumentException">No group can have this name.</exception>
    public static void CheckLength(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length is 0 or > 128)
        {
            throw new ArgumentException($"The name has {name.Length} characters; it must have 1 to 128.", nameof(name));
        }
    }

    /// <summary>Tells whether a node is a member of one of this node's groups.</summary>
    public bool IsMember(NodeId node) => host.Nodes().Contains(node);

    /// <param name="name">The name.</param>
    /// <param name="kind">The kind.</param>
    /// <param name="approve">Is given the members of a new group, and may refuse them by throwing.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    public Task<StoreInfo> CreateAsync(
        string name, GroupKind kind, Func<Membership, Task>? approve, CancellationToken cancellationToken)
    {
        Check(name, kind);
        return RunAsync(token => CreateCheckedAsync(name, kind, approve, token), cancellationToken);
    }

    public Task<IReadOnlyList<StoreInfo>> ListAsync(CancellationToken cancellationToken) =>
        RunAsync<IReadOnlyList<StoreInfo>>(
            async token =>
            {
                await ReadAsync(mayFound: false, token).ConfigureAwait(false);
                GroupRecord[] hosted = [.. host.Groups.All.Select(group => group.Record)];
                CatalogState state = replica.State;
                IEnumerable<StoreInfo> others = hosted
                    .Where(group => group.Kind != GroupKind.StateMachine && !state.Groups.ContainsKey(group.Name)
                        && !state.Removed.Contains(group.Id))
                    .Select(group => InfoOf(group) with { IsInCatalog = false });
                return
                [
                    .. state.Groups.Values.Select(change => InfoOf(change.Group)).Concat(others)
                        .OrderBy(store => store.Name, StringComparer.Ordinal),
                ];
            },
            cancellationToken);

    public Task<bool> DeleteAsync(string name, GroupId id, CancellationToken cancellationToken)
    {
        CheckLength(name);
        return RunAsync(token => DeleteCheckedAsync(name, id, token), cancellationToken);
    }

    /// <summary>Records the epoch floors of this node's restore or recovery, so that they bind every member.</summary>
    public async Task ShareFloorsAsync(CancellationToken token)
    {
        if (host.Groups.Catalog is { } catalog && IsVoterOf(catalog))
        {
            foreach (GroupRecord floor in host.FindUnsharedFloors(replica.State))
            {
                await ProposeAsync(catalog, floor, token).ConfigureAwait(false);
            }
        }
    }

    private static StoreInfo InfoOf(GroupRecord group) => new(group.Name, group.Kind!.Value, group.Id, true);

    private static CatalogException Conflict(string message) => new(CatalogError.NameConflict, message);

    private async Task<T> RunAsync<T>(Func<CancellationToken, Task<T>> call, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        host.Changes.ThrowIfStopped();
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        try
        {
            return await call(either.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped.");
        }
    }

    private async Task<StoreInfo> CreateCheckedAsync(
        string name, GroupKind kind, Func<Membership, Task>? approve, CancellationToken token)
    {
        if (host.Groups.Catalog is null)
        {
            // Founding ends the rollback to older releases, so a call that is bound to fail must not cause it.
            await ReadAsync(mayFound: false, token).ConfigureAwait(false);
            if (host.Groups.Catalog is null && FindAdoptable(name, kind) is null && approve is not null)
            {
                await approve(host.FirstMembers()).ConfigureAwait(false);
            }
        }

        while (true)
        {
            HostedGroup catalog = (await ReadAsync(mayFound: true, token).ConfigureAwait(false))!;
            if (replica.State.Groups.TryGetValue(name, out CatalogChange? listed))
            {
                return await OpenAsync(listed.Group, kind, token).ConfigureAwait(false);
            }

            await replica.ReconcileAsync(name, token).ConfigureAwait(false);
            if (!replica.State.Groups.ContainsKey(name))
            {
                GroupRecord group = FindAdoptable(name, kind)
                    ?? await NewGroupAsync(catalog, name, kind, approve, token).ConfigureAwait(false);
                await ProposeAsync(catalog, group, token).ConfigureAwait(false);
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

        return own is null || !IsDefined(name) ? own : throw Conflict(
            $"'{name}' already exists: it is in the startup definition of node {host.Self}. Choose another name.");
    }

    private bool IsDefined(string name) => host.Definition.KeyValueStores.Contains(name)
        || host.Definition.ReplicatedLogs.Contains(name) || host.Definition.StateMachines.ContainsKey(name);

    private async Task<GroupRecord> NewGroupAsync(
        HostedGroup catalog, string name, GroupKind kind, Func<Membership, Task>? approve, CancellationToken token)
    {
        ThrowIfFull(Applied.Judge(new(new GroupRecord(default, name, kind), 0)), name);
        await follower.FollowAsync(token).ConfigureAwait(false);
        Membership members = new(CatalogContext.MembersOf(catalog).Members);
        await (approve?.Invoke(members) ?? Task.CompletedTask).ConfigureAwait(false);
        return host.WithFirstEpoch(
            replica.State, new(CatalogContext.NewId(), name, kind) { Founders = members, IsFromCatalog = true });
    }

    // Waits until the group serves on this node.
    private async Task<StoreInfo> OpenAsync(GroupRecord listed, GroupKind kind, CancellationToken token)
    {
        string name = listed.Name;
        if (listed.Kind != kind)
        {
            throw Conflict($"'{name}' already exists as a {listed.Kind}. Choose another name, or delete it first.");
        }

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
            await WaitForLeaderAsync(group, token).ConfigureAwait(false);
        }

        return InfoOf(listed);
    }

    private async Task WaitForLeaderAsync(HostedGroup group, CancellationToken token)
    {
        // A read waits for a leader only briefly, and the first election of a group may take longer.
        for (long start = host.Time.GetTimestamp(); ;)
        {
            try
            {
                await group.Client.ReadIndexForManyAsync(mayUseLease: false, token).ConfigureAwait(false);
                await group.Client.LeaveStepAsync();
                return;
            }
            catch (QuorumUnavailableException)
                when (host.Time.GetElapsedTime(start) < host.Definition.Options.ReadTimeout)
            {
                await Task.Delay(host.Definition.Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
            }
        }
    }

    private async Task<bool> DeleteCheckedAsync(string name, GroupId id, CancellationToken token)
    {
        HostedGroup? catalog = await ReadAsync(mayFound: false, token).ConfigureAwait(false);
        GroupRecord? own = host.Groups.Find(name)?.Record;
        CatalogState state = replica.State;
        GroupRecord? listed = state.Groups.GetValueOrDefault(name)?.Group;
        if (listed is null && own is not null && !state.Removed.Contains(own.Id) && (id == default || id == own.Id))
        {
            throw Conflict(IsDefined(name)
                ? $"'{name}' is in the startup definition of node {host.Self}, so the catalog does not delete it."
                : $"'{name}' is not in the catalog. Create it once to add it, which keeps its data. Then delete it.");
        }

        bool isDeleted = listed is not null && (id == default || id == listed.Id)
            && await host.RemovalOfAsync(state, listed, token).ConfigureAwait(false) is var removal
            && await ProposeAsync(catalog!, removal, token).ConfigureAwait(false);
        if (listed is not null)
        {
            await ReadAsync(mayFound: false, token).ConfigureAwait(false);
        }

        await replica.ReconcileAsync(name, token).ConfigureAwait(false);
        return isDeleted;
    }

    // Returns once this node has applied every change that was committed before the call.
    private async Task<HostedGroup?> ReadAsync(bool mayFound, CancellationToken token)
    {
        if (await founder.FindAsync(mayFound, token).ConfigureAwait(false) is not { } catalog)
        {
            return null;
        }

        // The catalog takes a new voter in shortly after the other groups.
        long start = host.Time.GetTimestamp();
        while (!IsVoterOf(catalog) && host.ReferenceGroups() is { Length: > 0 } groups && groups.All(IsVoterOf)
            && host.Time.GetElapsedTime(start) < host.Definition.Options.ReadTimeout)
        {
            await Task.Delay(host.Definition.Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
        }

        if (!IsVoterOf(catalog))
        {
            throw new QuorumUnavailableException(
                $"Node {host.Self} is a learner, a witness or not a member. Send catalog requests to a voter.",
                RejectReason.NotLeader, catalog.Client.Status.Raft.Leader);
        }

        await WaitForLeaderAsync(catalog, token).ConfigureAwait(false);
        return catalog;
    }

    private bool IsVoterOf(HostedGroup group) => CatalogContext.MembersOf(group).MayLead(host.Self);

    // Returns whether the change was made.
    private async Task<bool> ProposeAsync(HostedGroup catalog, GroupRecord group, CancellationToken token)
    {
        ReplicatedStateMachine<CatalogMachine> machine =
            new(catalog.Client, host.Groups.CatalogMachine, host.Definition.Options.SessionTimeout);
        StateMachineResult result = await machine
            .ProposeAsync(CatalogCodec.WriteChanges([new(group, host.Incarnation)]), default, token)
            .ConfigureAwait(false);
        await catalog.Client.LeaveStepAsync();
        if (result.Outcome != WriteOutcome.Committed)
        {
            token.ThrowIfCancellationRequested();
            bool isRejected = result.Outcome == WriteOutcome.Rejected;
            throw new QuorumUnavailableException(
                $"The catalog did not confirm the change of '{group.Name}': "
                    + $"{(isRejected ? result.Reason : "it may still take effect")}. Repeat the call.",
                isRejected ? result.Reason : RejectReason.NoQuorum, result.Leader);
        }

        var verdict = (CatalogVerdict)result.Result.Span[0];
        ThrowIfFull(verdict, group.Name);
        return verdict == CatalogVerdict.Accepted;
    }

    private static void ThrowIfFull(CatalogVerdict verdict, string name)
    {
        if (verdict is CatalogVerdict.TooManyGroups or CatalogVerdict.TooManyCreations)
        {
            throw new CatalogException(
                CatalogError.LimitReached,
                $"'{name}' was not created. " + (verdict == CatalogVerdict.TooManyGroups
                    ? $"The catalog holds its limit of {CatalogState.MaxGroups} stores and logs; delete one first."
                    : $"The catalog has reached its lifetime limit of {CatalogState.MaxCreations} creations. Restore a "
                        + "backup into a new cluster to start a new catalog."));
        }
    }
}
