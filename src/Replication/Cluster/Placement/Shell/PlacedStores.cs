using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Creates and deletes placed stores and logs, each with one command for all partitions. Thread-safe.
/// </summary>
internal sealed class PlacedStores(
    CatalogContext host, CatalogReplica replica, CatalogClient client, StoreSurvey survey)
{
    private PlacementState Placement => host.Groups.CatalogMachine.Placement;

    private ReplicaHostOptions Options => host.Definition.Options;

    public async Task<StoreInfo> CreateAsync(string name, GroupKind kind, StoreLayout layout, CancellationToken token)
    {
        while (true)
        {
            await client.ReadForCreationAsync(name, token).ConfigureAwait(false);
            if (replica.State.GroupsOf(name) is [var first, ..] groups)
            {
                StoreInfo store = StoreListing.InfoOf(first);

                // An application that creates its store at every start must not fail after an operator's update.
                StoreListing.Require(
                    store, kind, first.WasUpdated ? layout with { Replicas = store.Replicas } : layout);
                await WaitUntilServingAsync(store, groups, token).ConfigureAwait(false);
                return store;
            }

            if (await PlanAsync(name, kind, layout, token).ConfigureAwait(false) is { } changes)
            {
                await client.ChangeAsync(name, changes, token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Creates the removals of a store, with the highest epoch that any of its replicas knows.</summary>
    public async Task<GroupRecord[]> RemovalsOfAsync(string name, CatalogChange[] groups, CancellationToken token)
    {
        int epoch = 0;
        if (groups[0].Group.Kind == GroupKind.KeyValueStore)
        {
            // A store without a quorum must remain deletable.
            Dictionary<NodeId, StoreReport> reports = await survey.RunAsync(
                name,
                (known, elapsed) => elapsed > StoreSurvey.Patience || FindUnavailable(groups, known).All(IsGone),
                token).ConfigureAwait(false);
            if (FindUnavailable(groups, reports).Length > 0)
            {
                host.Logger.DeletedEpochUnknown(name);
            }

            epoch = reports.Values.SelectMany(report => report.Replicas).Select(each => each.Epoch).Append(1).Max();
        }

        return Array.ConvertAll(
            groups, each => new GroupRecord(each.Group.Id, each.Group.Name, Kind: null) { Epoch = epoch });
    }

    // Returns null if someone else has created the name in the meantime.
    private async Task<CatalogChange[]?> PlanAsync(
        string name, GroupKind kind, StoreLayout layout, CancellationToken token)
    {
        Membership cluster = CatalogContext.MembersOf(host.Groups.Catalog!);
        PlacementState placement = Placement;
        NodeId[] candidates =
            [.. cluster.Members.Where(each => each.HoldsData).Select(each => each.Id).Except(placement.Draining)];

        // Only a small cluster lowers the first count; a drain or an outage does not. The coordinator adds the rest.
        int replicas = layout.Replicas
            ?? Math.Clamp(cluster.Members.Count(each => each.HoldsData), 1, StoreLayout.DefaultReplicas);
        Dictionary<NodeId, StoreReport> reports = await survey.RunAsync(
            name,
            (known, elapsed) => candidates.All(known.ContainsKey) || elapsed > StoreSurvey.Patience,
            token).ConfigureAwait(false);
        if (!await IsFreeAsync(name, reports, token).ConfigureAwait(false))
        {
            return null;
        }

        string? ObstacleOf(RaftMember node) =>
            !node.HoldsData ? "is a witness"
            : placement.Draining.Contains(node.Id) ? "is draining"
            : !reports.TryGetValue(node.Id, out StoreReport? report) ? "is unreachable"
            : report.IsDiskFull ? "has a full disk"
            : !host.Allows(name, node.Id) ? "is excluded by a residency rule"
            : null;

        string[] names = layout.Partitions is int count ? PartitionName.GroupsOf(name, count) : [name];
        PlannerInput input = new(
            [
                .. cluster.Members.Where(node => node.HoldsData).Select(node => new PlannerNode(
                    node.Id, node.Region,
                    ObstacleOf(node) is null ? PlannerNodeState.Active : PlannerNodeState.Frozen)),
            ],
            [.. placement.Groups.Select(group => new PlannerGroup(group.Id, group.Store, group.ExpectedNodes))],
            host.Allows)
        {
            CommitRuleOf = host.CommitRuleOf,
        };
        IReadOnlyList<NodeId[]> places = PlacementPlanner.Place(input, name, names.Length, replicas)
            ?? throw TooFewNodes(name, replicas, cluster, ObstacleOf);
        RequireMemory(name, placement, places);
        GroupRecord store = host.WithFirstEpoch(
            replica.State, new(default, name, kind) { IsFromCatalog = true, IsPlaced = true, Origin = layout.Origin });
        return
        [
            .. names.Zip(places, (group, nodes) => new CatalogChange(
                store with { Id = CatalogContext.NewId(), Name = group, Founders = FoundersOf(name, cluster, nodes) },
                host.Incarnation) { Replicas = layout.WantedReplicas!.Value }),
        ];
    }

    // Nodes do not report their limits, so each is assumed to have this one's.
    private void RequireMemory(string name, PlacementState placement, IReadOnlyList<NodeId[]> places)
    {
        int fullest = places.SelectMany(nodes => nodes).CountBy(node => node)
            .Max(added => added.Value + placement.Groups.Count(group => group.ExpectedNodes.Contains(added.Key)));
        int unplaced = host.Groups.All.Count(group => !group.Record.IsPlaced);
        if (host.Groups.Memory.Groups.Refusal(name, fullest + unplaced) is { } refusal)
        {
            throw new CatalogException(CatalogError.LimitReached, refusal);
        }
    }

    private Membership FoundersOf(string name, Membership cluster, NodeId[] nodes)
    {
        Membership founders = new(nodes.Select(node => cluster.Find(node)!.Value with { Role = MemberRole.Voter }));
        CopyRule rule = host.CommitRuleOf(name);
        return rule.Obstacle(founders.Members) is null ? founders : throw new CatalogException(
            CatalogError.TooFewNodes,
            $"'{name}' cannot be created: nodes {founders} could never satisfy its commit rule. Ask for more "
                + "replicas, or give the name its own rule in GroupCommitRules.");
    }

    private static CatalogException TooFewNodes(
        string name, int replicas, Membership cluster, Func<RaftMember, string?> obstacleOf)
    {
        string[] obstacles =
        [
            .. from node in cluster.Members
               let obstacle = obstacleOf(node)
               where obstacle is not null
               select $"Node {node.Id} {obstacle}. ",
        ];
        return new CatalogException(
            CatalogError.TooFewNodes,
            $"'{name}' cannot be created: it needs {replicas} of the nodes, and "
                + $"{cluster.Members.Count - obstacles.Length} can hold it. {string.Concat(obstacles)}"
                + "Add or start nodes, or ask for fewer replicas.");
    }

    // A node's own group of this name would hide the store from that node's callers.
    private async Task<bool> IsFreeAsync(string name, Dictionary<NodeId, StoreReport> reports, CancellationToken token)
    {
        await client.ReadAsync(token).ConfigureAwait(false);
        CatalogState state = replica.State;
        if (state.GroupsOf(name).Length > 0)
        {
            return false;
        }

        foreach ((NodeId node, StoreReport report) in reports)
        {
            if (report.Replicas.Any(each => !state.Removed.Contains(each.Group) && !state.WasRenamed(each.Group)))
            {
                throw new CatalogException(
                    CatalogError.NameConflict,
                    $"'{name}' already exists on node {node}, outside the catalog. Add it with 'replication store "
                        + "create' and no options, and then place it with 'replication store update'.");
            }
        }

        return true;
    }

    private async Task WaitUntilServingAsync(StoreInfo store, CatalogChange[] groups, CancellationToken token)
    {
        CatalogChange[] waiting = groups;
        TimeSpan progressAt = TimeSpan.Zero;
        bool IsDone(Dictionary<NodeId, StoreReport> reports, TimeSpan elapsed)
        {
            // Many partitions take long to open, so only a wait without progress times out.
            CatalogChange[] rest = FindUnavailable(waiting, reports);
            progressAt = rest.Length < waiting.Length ? elapsed : progressAt;
            waiting = rest;
            return (waiting.All(IsGone) && !groups.Any(IsOpening))
                || elapsed > progressAt + Options.WriteTimeout + Options.ElectionTimeoutMax;
        }

        // The name may have come from a peer, ahead of its placement.
        await client.ReadAsync(token).ConfigureAwait(false);
        await replica.ReconcileAsync(store.Name, token).ConfigureAwait(false);
        await survey.RunAsync(store.Name, IsDone, token).ConfigureAwait(false);
        if (waiting.FirstOrDefault(IsGone) is { Group: var gone })
        {
            throw new CatalogException(CatalogError.NameConflict, Placement.Find(gone.Id) is null
                ? $"'{store.Name}' was deleted during this call."
                : $"'{store.Name}' exists, but a quorum recovery lost '{gone.Name}'. Run 'replication recover' "
                    + "with --fill to restore it from a backup, or with --empty.");
        }

        if (waiting is [var late, ..])
        {
            throw new QuorumUnavailableException(
                $"'{store.Name}' exists, but '{late.Group.Name}' has no leader yet. Check its nodes, then retry.",
                RejectReason.NoQuorum, NodeId.None);
        }
    }

    private bool IsGone(CatalogChange group) => Placement.Find(group.Group.Id) is not { Nodes.Count: > 0 };

    private bool IsOpening(CatalogChange group) => Placement.Find(group.Group.Id)?.Nodes.Contains(host.Self) == true
        && host.Records.Find(group.Group.Id) is not { IsFreed: true }
        && host.Groups.Find(group.Group.Name)?.Id != group.Group.Id;

    // As in a linearizable read, a leader counts only if a majority was still in its term during the survey.
    private CatalogChange[] FindUnavailable(CatalogChange[] groups, Dictionary<NodeId, StoreReport> reports)
    {
        ILookup<GroupId, (NodeId Node, ReplicaReport Report)> replicas = reports
            .SelectMany(node => node.Value.Replicas, (node, report) => (Node: node.Key, Report: report))
            .ToLookup(each => each.Report.Group);
        bool Serves(GroupId id) => Placement.Find(id) is { Nodes: var nodes } && replicas[id].Any(leader =>
            leader.Report.Leads
            && replicas[id].Count(each => each.Report.Term == leader.Report.Term && nodes.Contains(each.Node))
                > nodes.Count / 2);
        return Array.FindAll(groups, group => !Serves(group.Group.Id));
    }
}
