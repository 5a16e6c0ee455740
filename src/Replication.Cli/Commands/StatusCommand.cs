using System.CommandLine;
using System.Text.Json;
using Replication.Access;
using Replication.Cli.Output;
using Replication.Errors;
using Replication.Groups;
using Replication.Grpc;
using Replication.Raft.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Asks every member for its own state.</summary>
internal static class StatusCommand
{
    public static Command Create() =>
        ClientContext.Define(new Command("status", "Show each node's role and progress."), ExecuteAsync);

    private static async Task ExecuteAsync(ClientContext context)
    {
        Response[] nodes = await Terminal.WithProgressAsync("Querying nodes", QueryAllAsync(context));
        IEnumerable<RemoteGroupStatus> GroupsOf(Response node) =>
            node.Status?.Groups.Where(group => context.StoreName is null || group.Group == context.StoreName) ?? [];
        if (context.StoreName is { } name && nodes.All(node => node.Error is null && !GroupsOf(node).Any()))
        {
            throw new NodeException(ExitCode.BadSetting, $"There is no store '{name}'. Omit --store to list all.");
        }

        if (context.IsJson)
        {
            Array.ForEach(nodes, node => WriteJson(node, GroupsOf(node)));
        }
        else
        {
            Terminal.WriteTable(
                ["Node", "Address", "Store", "Role", "Term", "Commit", "Applied"],
                nodes.SelectMany(node => GroupsOf(node).DefaultIfEmpty().Select(group => Row(node, group))));
            WriteRegionLosses(nodes.SelectMany(GroupsOf));
        }

        string[] problems =
        [
            .. nodes.Where(node => node.Error is not null).Select(node => $"Node {node.Id}: {node.Error}"),
            .. nodes.SelectMany(GroupsOf).GroupBy(group => group.Group)
                .Where(replicas => replicas.All(replica => replica.Role != RaftRole.Leader))
                .Select(replicas => $"No leader of '{replicas.Key}' responded."),
            .. nodes.Where(node => node.Status is { Groups.Count: > 0 } own && own.Groups.All(g => g.Leader.IsNone))
                .Select(node => $"Node {node.Id} knows no leader: it is isolated, refused or not added; see its log."),
        ];
        if (problems.Length > 0)
        {
            throw new NodeException(ExitCode.NotDone, string.Join(' ', problems));
        }
    }

    private static async Task<Response[]> QueryAllAsync(ClientContext context)
    {
        Response[] seeds = await Task.WhenAll(
            ClientContext.EndpointsOf(context.Settings).Select(address => QueryAsync(context, NodeId.None, address)));
        Response[] reached = [.. seeds.Where(seed => seed.Status is not null).DistinctBy(seed => seed.Id)];
        if (reached.Length == 0)
        {
            throw new ReplicationException(
                $"Cannot reach {string.Join(", ", seeds.Select(seed => seed.Address))}. {seeds[0].Error}");
        }

        Response[] others = await Task.WhenAll(reached.SelectMany(seed => seed.Status!.Members)
            .ExceptBy(reached.Select(seed => seed.Id), member => member.Key)
            .Select(member => seeds.FirstOrDefault(s => s.Status is null && s.Address == member.Value) is { } failed
                ? Task.FromResult(failed with { Id = member.Key })
                : QueryAsync(context, member.Key, member.Value)));
        return [.. reached.Concat(others).OrderBy(node => node.Id)];
    }

    private static async Task<Response> QueryAsync(ClientContext context, NodeId id, Uri address)
    {
        // There is one attempt, so it gets the whole timeout.
        ReplicationClientOptions options = ClientContext.OptionsOf(context.Settings, context.Timeout, address);
        options.AttemptTimeout = context.Timeout;
        options.ConnectTimeout = TimeSpan.FromTicks(Math.Min(context.Timeout.Ticks, TimeSpan.TicksPerMinute));
        try
        {
            using ReplicationClient client = new(options);
            RemoteNodeStatus status = await client.GetStatusAsync(address);
            return id.IsNone || id == status.Node
                ? new Response(status.Node, address, status, status.Fault)
                : new Response(id, address, null, $"Its address leads to node {status.Node}.");
        }
        catch (AccessDeniedException) when (id.IsNone)
        {
            throw;
        }
        catch (Exception e) when (e is ReplicationException or ArgumentException)
        {
            return new Response(id, address, null, e.Message);
        }
    }

    private static string[] Row(Response node, RemoteGroupStatus? group) =>
    [
        $"{node.Id}", ReportLine.Plain(node.Address), group?.Group ?? "-",
        node.Status is null ? "unreachable" : node.Error is null ? $"{group?.Role}".ToLowerInvariant() : "faulted",
        $"{group?.Term}", $"{group?.CommitIndex}", $"{group?.AppliedIndex}",
    ];

    private static void WriteRegionLosses(IEnumerable<RemoteGroupStatus> groups)
    {
        // The leader's membership is the newest, and its commit rule applies.
        string[][] rows =
        [
            .. groups.GroupBy(group => group.Group).SelectMany(
                views => views.MaxBy(view => (view.Term, view.Role == RaftRole.Leader, view.CommitIndex))!.RegionLosses,
                (views, loss) => Row(views.Key, loss)),
        ];
        if (rows.Length > 0)
        {
            Console.WriteLine();
            Terminal.WriteTable(["Store", "Lost region", "Survives", "Committed writes"], rows);
        }
    }

    private static string[] Row(string group, RegionLoss loss) =>
    [
        group, loss.Region.Length > 0 ? loss.Region : "(none)",
        loss.Outcome switch
        {
            RegionLossOutcome.Survives => "yes",
            RegionLossOutcome.SurvivesIfCaughtUp => "yes, if caught up",
            RegionLossOutcome.CommitRuleUnmet => "no: commit rule unmet",
            RegionLossOutcome.NoMajority => "no: majority lost",
            _ => "unknown",
        },
        !loss.MayLoseWrites ? "kept"
            : loss.Outcome == RegionLossOutcome.SurvivesIfCaughtUp ? "kept, if caught up" : "may be lost",
    ];

    private static void WriteJson(Response node, IEnumerable<RemoteGroupStatus> groups) => ReportLine.Write(new
    {
        node = node.Id.Value,
        address = ReportLine.Plain(node.Address),
        error = node.Error,
        uptimeSeconds = node.Status?.Uptime.TotalSeconds,
        groups = groups.Select(group => new
        {
            group = group.Group,
            role = $"{group.Role}".ToLowerInvariant(),
            term = group.Term,
            leader = group.Leader.Value,
            commitIndex = group.CommitIndex,
            appliedIndex = group.AppliedIndex,
            logBytes = group.LogBytes,
            regionLosses = group.RegionLosses.Select(loss => new
            {
                region = loss.Region,
                outcome = JsonNamingPolicy.CamelCase.ConvertName($"{loss.Outcome}"),
                mayLoseWrites = loss.MayLoseWrites,
            }),
        }),
    });

    private sealed record Response(NodeId Id, Uri Address, RemoteNodeStatus? Status, string? Error);
}
