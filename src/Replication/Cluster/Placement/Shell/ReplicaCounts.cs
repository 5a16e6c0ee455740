using Replication.Cluster.Nodes;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;

namespace Replication.Cluster.Placement.Shell;

/// <summary>Checks and records a new replica count for a store or log. Thread-safe.</summary>
internal sealed class ReplicaCounts(
    CatalogContext host, CatalogClient client, HostPlacement placement, StoreSurvey survey, ClusterCalls cluster)
{
    private ReplicaHostOptions Options => host.Definition.Options;

    /// <summary>Returns when a count is recorded or, without one, when the group is on every node.</summary>
    public Task SetAsync(string name, int? replicas, CancellationToken cancellationToken)
    {
        CatalogArguments.CheckReplicas(name, replicas);
        return client.RunAsync(
            async token =>
            {
                await (replicas is int count ? ResizeAsync(name, count, token) : UnpinAsync(name, token))
                    .ConfigureAwait(false);
                return true;
            },
            cancellationToken);
    }

    private static ClusterException Refusal(string message) => new(ClusterError.Refused, message);

    private async Task UnpinAsync(string name, CancellationToken token)
    {
        if (await FindAsync(name, token).ConfigureAwait(false) is { Replicas: > 0 })
        {
            throw Refusal($"'{name}' is placed, and cannot return to all nodes. Give a number of replicas instead.");
        }

        await cluster.UnpinAsync(name, token).ConfigureAwait(false);
    }

    private async Task ResizeAsync(string name, int replicas, CancellationToken token)
    {
        long start = host.Time.GetTimestamp();
        while (await FindAsync(name, token).ConfigureAwait(false) is var entry && entry.Replicas != replicas)
        {
            if (entry.IsLocal)
            {
                throw Refusal($"'{name}' is a state machine, and cannot be placed. Its only replica count is 'all'.");
            }

            Membership nodes = RequireNodes(name, replicas);
            Membership members =
                entry.Replicas > 0 ? nodes : await ReadUnplacedAsync(entry.Group, replicas, token).ConfigureAwait(false);
            if (await client.ChangeAsync(name, [ReplicaUpdate.Of(entry.Group, replicas, members)], token)
                .ConfigureAwait(false))
            {
                return;
            }

            if (host.Time.GetElapsedTime(start) > Options.WriteTimeout)
            {
                throw Refusal($"The members of '{name}' are changing. Repeat the call when that has finished.");
            }

            await Task.Delay(Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
        }

        if (replicas > placement.Status.Nodes.Count(node => node.Member is { HoldsData: true }))
        {
            RequireNodes(name, replicas);
        }
    }

    // A new declaration gets its entry shortly after the start.
    private async Task<CatalogChange> FindAsync(string name, CancellationToken token)
    {
        CatalogState catalog = (await placement.RequireRecordAsync([], token).ConfigureAwait(false)).Catalog;
        for (long start = host.Time.GetTimestamp(); IsDue() && host.Time.GetElapsedTime(start) < StoreSurvey.Patience;)
        {
            await Task.Delay(Options.HeartbeatInterval, host.Time, token).ConfigureAwait(false);
            catalog = (await placement.ReadAsync(token).ConfigureAwait(false)).Catalog;
        }

        CatalogChange? entry = catalog.Find(name);
        string? problem = entry switch
        {
            not null when PartitionName.TryParse(name, out PartitionName partition) =>
                $"'{name}' is the name of one partition. Update '{partition.Store}' to change all its partitions.",
            { Source: not GroupSource.PerNode } => null,
            null when host.Groups.Find(name) is null =>
                $"There is no store or log '{name}'. See 'replication store list'.",
            _ => $"'{name}' was created per node. First add it to the catalog with 'replication store create'.",
        };
        return problem is null ? entry! : throw new CatalogException(CatalogError.NameConflict, problem);

        bool IsDue() => catalog.Find(name) is null && host.Groups.Find(name) is not null;
    }

    // A node that is down or full counts, because the change waits for it.
    private Membership RequireNodes(string name, int replicas)
    {
        PlacementView view = placement.Status;
        NodeHealth[] nodes = [.. view.Nodes.Where(node => node.Member is not null)];
        PlannerNode[] fit =
            [.. nodes.Where(n => ObstacleOf(n) is null).Select(n => new PlannerNode(n.Id, n.Member!.Value.Region))];
        PlannerInput input = new(fit, [], (_, _) => true) { CommitRuleOf = host.CommitRuleOf };
        if (PlacementPlanner.Place(input, name, groups: 1, replicas) is not [var best])
        {
            throw new CatalogException(
                CatalogError.TooFewNodes,
                $"'{name}' cannot reach that count: it needs {replicas} of the nodes, and {fit.Length} can hold it. "
                    + $"{string.Concat(nodes.Select(ObstacleOf))}Add nodes, or ask for fewer replicas.");
        }

        Membership voters = new(best.Select(id => view.Members.Find(id)!.Value with { Role = MemberRole.Voter }));
        CopyRule rule = host.CommitRuleOf(name);
        return rule.Obstacle(voters.Members) is null ? voters : throw new CatalogException(
            CatalogError.TooFewNodes,
            $"A replica count of {replicas} could never satisfy the commit rule of '{name}' ({rule}). "
                + "Ask for more replicas, or give the name its own rule in GroupCommitRules.");

        string? ObstacleOf(NodeHealth node) => node.Member is { HoldsData: false } ? $"Node {node.Id} is a witness. "
            : node.IsDraining ? $"Node {node.Id} is draining. "
            : node.IsReachable && !host.Allows(name, node.Id) ? $"Node {node.Id} is excluded by a residency rule. "
            : null;
    }

    private async Task<Membership> ReadUnplacedAsync(GroupRecord listed, int replicas, CancellationToken token)
    {
        HostedGroup group = await FindOwnReplicaAsync(listed, token).ConfigureAwait(false);
        await client.WaitForLeaderAsync(group, token).ConfigureAwait(false);
        if (group.Duties?.Machine.PublishedHead is { IsEtcd: true })
        {
            throw Refusal($"'{listed.Name}' is in etcd mode, which needs a replica on every node. It cannot be placed.");
        }

        // The witnesses leave first, so the group would tolerate fewer failures until it has grown.
        Membership members = new(CatalogContext.MembersOf(group).Members);
        int voters = members.Members.Count(member => member.Role == MemberRole.Voter);
        return replicas <= voters || members.Members.All(member => member.HoldsData) ? members : throw Refusal(
            $"'{listed.Name}' has {voters} voters with data and a witness, which a placed group cannot have. First "
                + $"give it {replicas} voters with data, with 'replication members'.");
    }

    // Only a member can tell the group's mode and members. The error sends a client on to the leader.
    private async Task<HostedGroup> FindOwnReplicaAsync(GroupRecord listed, CancellationToken token)
    {
        Dictionary<NodeId, StoreReport> reports = await survey.RunAsync(
            listed.Name, (_, elapsed) => Own() is not null || elapsed > StoreSurvey.Patience / 3, token)
            .ConfigureAwait(false);
        return Own() ?? throw new QuorumUnavailableException(
            $"Node {host.Self} is not a member of '{listed.Name}'. Send the request to one of its members.",
            RejectReason.NotLeader,
            reports.FirstOrDefault(node => node.Value.Replicas.Any(each => each.Leads && each.Group == listed.Id)).Key);

        HostedGroup? Own() => host.Groups.Find(listed.Name) is { } group && group.Id == listed.Id
            && CatalogContext.MembersOf(group).Find(host.Self) is not null ? group : null;
    }
}
