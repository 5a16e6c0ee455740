using System.CommandLine;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Surveys;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Says who belongs to the groups of a running cluster, or changes that.</summary>
internal static class MembersCommand
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(10);

    public static async Task<ExitCode> ExecuteAsync(ParseResult parsed)
    {
        NodeSettings settings = SettingSources.ReadForClient(parsed);
        bool isJson = Console.IsOutputRedirected || parsed.GetValue(CommandLine.Json);
        MemberSettings members = settings.Change;
        if (members.Endpoints.Count == 0 && members.IsChange)
        {
            throw new NodeException(ExitCode.BadSetting,
                "--endpoints is missing: give a running node's address, such as --endpoints http://127.0.0.1:7001.");
        }

        try
        {
            using ReplicationClient client = NewClient(settings, AnswerTimeout);
            using ReplicationClient patient = NewClient(settings, members.Timeout);
            GroupMembership[] all = await client.WaitAsync("Connecting", client.ListMembersAsync());
            string[] chosen = Choose(all, members);
            if (members.IsChange && chosen is [] && all is not [])
            {
                Write(isJson, await client.WaitAsync(
                    "Waiting for the catalog", ChangeCatalogAsync(patient.Cluster, ChangeOf(settings)),
                    survey => NameNewVoters(survey, members, group: null)));
            }

            foreach (string group in chosen)
            {
                // Unless it is named, a placed group is not asked, because all its nodes may be down.
                if (!members.Groups.Contains(group)
                    && Array.Find(all, each => each.IsPlaced && each.Group == group) is { } placed)
                {
                    Write(isJson, placed);
                    continue;
                }

                Write(isJson, await client.WaitAsync(
                    $"Waiting for '{group}'",
                    members.IsChange ? ChangeAsync(patient, client, group, settings) : client.GetMembersAsync(group),
                    survey => NameNewVoters(survey, members, group)));
            }

            return ExitCode.Stopped;
        }
        catch (ReplicationException e)
        {
            throw ClientContext.Failure(settings, e);
        }
    }

    private static string[] Choose(GroupMembership[] all, MemberSettings members)
    {
        string[] placed = [.. all.Where(group => group.IsPlaced).Select(group => group.Group)];
        string[] chosen = members.Groups.Count == 0
            ? [.. all.Where(group => !(group.IsPlaced && members.IsChange)).Select(group => group.Group)]
            : [
                .. members.Groups.SelectMany(
                    name => all.Where(group => group.IsPartitionOf(name)).Select(g => g.Group).DefaultIfEmpty(name)),
            ];
        if (members.IsChange && placed.Length > 0)
        {
            const string Remedy = "Use 'replication node' and 'replication rebalance' to move their replicas.";
            if (chosen.Intersect(placed).Any())
            {
                throw new NodeException(
                    ExitCode.NotDone,
                    $"Nothing was changed: the cluster chooses the members of placed stores and logs. {Remedy}");
            }

            Console.Error.WriteLine($"Placed stores and logs keep their nodes. {Remedy}");
        }

        return chosen;
    }

    // A new voter must catch up as a learner first, which it never does if its handshake fails.
    private static IEnumerable<string> NameNewVoters(Survey survey, MemberSettings members, string? group)
    {
        IEnumerable<int> learners = group is null
            ? survey.Placement.Nodes.Where(node => node.Role == Raft.MemberRole.Learner).Select(n => n.Id.Value)
            : survey.Groups.Where(view => view.Status.Group == group).SelectMany(Survey.MembersOf)
                .Where(member => member.Role == Grpc.Api.V1.Member.Types.Role.Learner).Select(member => member.NodeId);
        foreach (ClusterMember node in members.Voters.IntersectBy(learners, node => node.NodeId.Value))
        {
            string name = $"node {node.NodeId} at {node.Address.Authority}";
            var views = survey.Nodes.SelectMany(each => each.Report?.Members ?? [])
                .Where(view => view.NodeId == node.NodeId.Value && view.HasIsConnected).ToList();
            if (!views.Exists(view => view.IsConnected) && views.Find(view => view.IsRefused) is { } refused)
            {
                throw new NodeException(
                    ExitCode.NotDone,
                    $"The handshake with {name} failed: {refused.ConnectionError.TrimEnd('.')}. It stays a learner. "
                        + $"Correct that and repeat the command, or run 'replication members --remove {node.NodeId}'.");
            }

            yield return $"Waiting for {name} to catch up.";
        }
    }

    private static MembershipChange ChangeOf(NodeSettings settings) => new()
    {
        Voters = settings.Ranked(settings.Change.Voters),
        Learners = settings.Ranked(settings.Change.Learners),
        Removed = settings.Change.Removed,
    };

    // With only placed groups, the catalog has no group whose members it could follow.
    private static async Task<GroupMembership> ChangeCatalogAsync(ClusterAdmin cluster, MembershipChange change)
    {
        await cluster.ChangeNodesAsync(change);
        IReadOnlyList<ClusterNode> nodes = await cluster.ListNodesAsync();
        return new()
        {
            Group = "(catalog)",
            Members = new(nodes.Select(node => node.Member.InGroup(node.Role))),
            IsChanging = false,
            Leader = default,
        };
    }

    private static async Task<GroupMembership> ChangeAsync(
        ReplicationClient patient, ReplicationClient client, string group, NodeSettings settings)
    {
        MemberSettings members = settings.Change;
        try
        {
            return await patient.ChangeMembershipAsync(group, ChangeOf(settings));
        }
        catch (QuorumUnavailableException e) when (e.Reason != RejectReason.MajorityNotActive)
        {
            GroupMembership now = await client.GetMembersAsync(group);
            throw new NodeException(
                ExitCode.NotDone,
                $"The change of group {group} was not confirmed within {members.Timeout}; its members are now "
                    + $"{now.Members}. "
                    + "Check that the new nodes were created with init --join true and are running, that they "
                    + "define this group (--stores, --logs) unless it is in the catalog, and that all "
                    + "nodes can reach each other. Then run the same command again. An empty, waiting node needs "
                    + $"'replication node add' or 'node replace' instead. {e.Message}",
                e);
        }
    }

    private static void Write(bool isJson, GroupMembership group)
    {
        if (isJson)
        {
            ReportLine.Members(group);
            return;
        }

        Terminal.WriteTable(
            ["Store", "Node", "Address", "Role", "Priority", "Region"],
            group.Members.Members.Select(member => new[]
            {
                group.Group + (group.IsChanging ? " (changing)" : ""), $"{member.Id}", $"{member.Address}",
                member.Id == group.Leader ? "leader" : $"{member.Role}".ToLowerInvariant(),
                $"{member.Priority}", $"{member.Region}",
            }));
    }

    private static ReplicationClient NewClient(NodeSettings settings, TimeSpan timeout) =>
        Tls.Create(() => new ReplicationClient(ClientContext.OptionsOf(settings, timeout)));
}
