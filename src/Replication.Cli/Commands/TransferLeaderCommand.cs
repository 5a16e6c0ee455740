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

    private static async Task TransferAsync(ClientContext context, int node)
    {
        if (node < 1)
        {
            throw new NodeException(ExitCode.BadSetting, $"NODE is {node}: a node id of at least 1 is expected.");
        }

        foreach (string group in context.StoreName is { } name ? [name] : await context.GetGroupsAsync())
        {
            await Terminal.WithProgressAsync(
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
