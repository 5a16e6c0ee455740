using System.CommandLine;
using Replication.Cli.Output;
using Replication.Raft.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Moves the leadership of one group, or of all, to a node.</summary>
internal static class TransferLeaderCommand
{
    public static Command Create()
    {
        Argument<int> node = new("NODE") { Description = "the id of the new leader" };
        return ClientContext.Define(
            new Command("transfer-leader", "Make a node the leader.") { node },
            context => TransferAsync(context, context.Arguments.GetValue(node)));
    }

    // A node can lead only the placed groups that it holds.
    private static async Task<string[]> ChooseAsync(ClientContext context, NodeId node)
    {
        await context.GetGroupsAsync();
        string? name = context.StoreName;
        GroupMembership[] all = Array.FindAll(
            await context.Client.ListMembersAsync(), group => name is null || group.IsPartitionOf(name));
        if (!all.Any(group => group.IsPlaced))
        {
            return name is null ? [.. all.Select(group => group.Group)] : [name];
        }

        string[] held = [.. all.Where(group => group.Members.MayLead(node)).Select(group => group.Group)];
        return held.Length > 0 ? held : throw new NodeException(
            ExitCode.BadSetting,
            $"Node {node} is a voter of no {(name is null ? "group" : $"partition of '{name}'")}. "
                + "'replication rebalance --status' shows where the replicas are.");
    }

    private static async Task TransferAsync(ClientContext context, int node)
    {
        if (node < 1)
        {
            throw new NodeException(ExitCode.BadSetting, $"NODE is {node}: a node id of at least 1 is expected.");
        }

        foreach (string group in await ChooseAsync(context, new NodeId(node)))
        {
            await context.Client.WaitAsync(
                $"Transferring '{group}'", context.Client.TransferLeadershipAsync(group, new NodeId(node)));
            if (context.IsJson)
            {
                ReportLine.Write(new() { ["group"] = group, ["leader"] = node });
            }
            else
            {
                Console.WriteLine($"Node {node} leads '{DataText.Printable(group)}'.");
            }
        }
    }
}
