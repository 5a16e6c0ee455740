using Replication;
using Replication.Hosting;
using Replication.Raft;

namespace Harness.Operations;

/// <summary>Requires each group of the primary to reach the replicas and regions that the operator intends.</summary>
internal static class PlacementCheck
{
    /// <summary>Waits for that, and notes the id of each machine's node.</summary>
    public static async Task AwaitAsync(Deployment run)
    {
        using ReplicationClient client = new(run.East.ClientOptions("operator"));
        await Eventually.HoldsAsync("placement", async () =>
        {
            ClusterPlacement placement = await client.Cluster.GetPlacementAsync();
            return Nodes(run.East, placement) ?? Placed(run, placement) ?? await UnplacedAsync(run, client);
        });
    }

    /// <summary>Says what is wrong with the voters of a group that is on every node, given each one's region.</summary>
    public static string? Voters(IReadOnlyList<string> voters, int regions) =>
        voters.Count is not (3 or 5) ? $"has {voters.Count} voters"
        : regions >= 3 && voters.CountBy(region => region).Any(region => 2 * region.Value > voters.Count)
            ? $"has a majority of its voters in one of {regions} regions: {string.Join(", ", voters)}"
        : null;

    /// <summary>Says what is wrong with a placed group, given the region of each replica.</summary>
    public static string? Replicas(IReadOnlyList<string> replicas, int intended, int regions) =>
        replicas.Count != intended ? $"has {replicas.Count} replicas instead of {intended}"
        : replicas.Distinct().Count() < Math.Min(intended, regions)
            ? $"is in {string.Join(", ", replicas)}, although there are {regions} regions"
        : null;

    private static string? Nodes(Site site, ClusterPlacement placement)
    {
        var listed = placement.Nodes.Select(node => (node.Member.Address.Port, node.Member.Region)).Order().ToList();
        var running = site.Machines.Select(machine => (machine.Port, machine.Region)).Order().ToList();
        if (!listed.SequenceEqual(running))
        {
            return $"The cluster lists the nodes {string.Join(", ", listed)} instead of {string.Join(", ", running)}.";
        }

        foreach (Machine machine in site.Machines)
        {
            machine.Id = placement.Nodes.Single(node => node.Member.Address.Port == machine.Port).Id.Value;
        }

        return null;
    }

    private static string? Placed(Deployment run, ClusterPlacement placement)
    {
        string[] groups =
        [
            .. run.Replicas.Keys.SelectMany(store => store == Names.Partitioned
                ? Enumerable.Range(0, Names.Partitions).Select(Names.PartitionOf)
                : [store]),
        ];
        return (from name in groups
                let nodes = placement.Groups.Where(each => each.Group == name).SelectMany(each => each.Nodes)
                let regions = nodes.SelectMany(id => run.East.Machines.Where(machine => machine.Id == id.Value))
                    .Select(machine => machine.Region).ToList()
                let problem = Replicas(regions, run.Replicas[Names.StoreOf(name)], RegionsOf(run.East))
                where problem is not null
                select $"'{name}' {problem}.").FirstOrDefault();
    }

    private static async Task<string?> UnplacedAsync(Deployment run, ReplicationClient client)
    {
        foreach (string group in run.Application.Groups.Where(name => !run.Replicas.ContainsKey(Names.StoreOf(name))))
        {
            IReadOnlyList<RaftMember> members = (await client.GetMembersAsync(group)).Members.Members;
            int[] nodes = [.. run.East.Machines.Select(machine => machine.Id).Order()];
            string? problem = members.Select(member => member.Id.Value).Order().SequenceEqual(nodes)
                ? Voters([.. members.Where(member => member.Votes).Select(m => $"{m.Region}")], RegionsOf(run.East))
                : $"is on nodes {string.Join(", ", members.Select(m => m.Id))} instead of {string.Join(", ", nodes)}";
            if (problem is not null)
            {
                return $"'{group}' {problem}.";
            }
        }

        return null;
    }

    private static int RegionsOf(Site site) => site.Machines.DistinctBy(machine => machine.Region).Count();
}
