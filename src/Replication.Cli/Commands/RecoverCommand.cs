using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Errors;
using Replication.Grpc;
using Replication.Grpc.Api.V1;
using Replication.Parsing;
using Group = Replication.Grpc.Api.V1.RecoverResponse.Types.Group;

namespace Replication.Cli.Commands;

/// <summary>Continues from the surviving nodes after others are lost for good. It first shows what that costs.
/// </summary>
internal static class RecoverCommand
{
    private static readonly Option<int[]> LostNodes = CommandLine.Option(
        "--lost-nodes", "IDS", "the nodes that can never run again, comma-separated",
        text => Array.ConvertAll(Split(text), id => SettingText.Node(id).Value));

    private static readonly Option<string[]> Fill = CommandLine.Option(
        "--fill", "GROUPS", "groups without a survivor to restore from the newest backup, comma-separated", Split);

    private static readonly Option<string> From = CommandLine.Option(
        "--from", "DIRECTORY", "the backups, as an absolute path on the node (default: its --backup-to)", text => text);

    private static readonly Option<string[]> Empty = CommandLine.Option(
        "--empty", "GROUPS", "groups without a survivor that start empty, comma-separated", Split);

    // Consent must be given each time, so it is not read from a configuration file or the environment.
    private static readonly Option<string> Accept = CommandLine.Option(
        "--accept-data-loss", "UUID", "the cluster that may lose acknowledged data; without it, only the plan is shown",
        text => Guid.TryParse(text, out Guid id) && id != Guid.Empty
            ? text
            : throw new FormatException("the cluster's id is expected"));

    public static Command Create() => ClientContext.Define(
        new Command("recover", "UNSAFE: continue from the running nodes after others are lost for good.")
            .With(LostNodes, Fill, From, Empty, Accept),
        ExecuteAsync, hasStore: false).WithSettings("ChangeTimeout");

    private static string[] Split(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries) is var items && !items.Contains("")
            ? items
            : throw new FormatException("a comma-separated list is expected");

    private static async Task ExecuteAsync(ClientContext context)
    {
        ParseResult given = context.Arguments;
        RecoverRequest request = new()
        {
            LostNodes = { given.GetValue(LostNodes) ?? [] },
            AcceptDataLoss = given.GetValue(Accept) ?? "",
            Fill = { given.GetValue(Fill) ?? [] },
            Empty = { given.GetValue(Empty) ?? [] },
            BackupDirectory = given.GetValue(From) ?? "",
        };
        if (request is { BackupDirectory.Length: > 0, Fill.Count: 0 })
        {
            throw new FormatException("--from needs --fill, which names the groups to restore.");
        }

        bool isAccepted = request.AcceptDataLoss.Length > 0;
        using IDisposable interrupt = Terminal.OnInterrupt(
            isAccepted ? "The recovery may be unfinished. Run the command again to continue." : "Nothing was changed.");
        RecoverResponse plan = await CallAsync(context, request, isAccepted ? "Recovering" : "Planning");
        Print(context, plan, isAccepted);
        if (!isAccepted && !plan.Unchanged)
        {
            throw new NodeException(
                ExitCode.BadSetting,
                "--accept-data-loss is missing: nothing was changed. Make sure that the lost nodes can never run "
                + $"again, because they could form a cluster. Then add --accept-data-loss {plan.ClusterId}.");
        }

        if (plan.Groups.Where(IsLost).Select(group => group.Name).ToArray() is [_, ..] lost)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"These groups have no survivor and stay unavailable: {string.Join(',', lost)}. Run 'replication "
                + "recover' with --fill to restore them from a backup, or with --empty.");
        }
    }

    private static async Task<RecoverResponse> CallAsync(ClientContext context, RecoverRequest request, string work)
    {
        await context.GetGroupsAsync();
        using ReplicationClient patient =
            new(ClientContext.OptionsOf(context.Settings, context.Settings.Change.Timeout));
        try
        {
            // This passes over endpoints that hang, which the long call would wait for.
            await patient.GetGroupsAsync();
            return await Terminal.WithProgressAsync(work, patient.Recovery.RecoverAsync(request, default));
        }
        catch (QuorumUnavailableException e)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"{work} did not finish. {e.Message} Run the command again, with a longer --change-timeout if needed.",
                e);
        }
    }

    private static void Print(ClientContext context, RecoverResponse plan, bool isAccepted)
    {
        foreach (string warning in plan.Warnings)
        {
            Console.Error.WriteLine($"Warning: {DataText.Printable(warning)}");
        }

        if (!context.IsJson && plan.Groups.Count > 0)
        {
            Terminal.WriteTable(
                ["GROUP", "CONTINUES FROM", "LAST ENTRY", "UNCONFIRMED", "LOST"], plan.Groups.Select(RowOf));
        }

        string nodes = $"Lost nodes: {(plan.LostNodes.Count > 0 ? string.Join(", ", plan.LostNodes) : "none")}. "
            + $"Survivors: {string.Join(", ", plan.SurvivingNodes)}.";
        string outcome = plan.Unchanged ? "There is nothing to change."
            : isAccepted ? "The recovery has finished. Follow the new replicas with 'replication rebalance --status', "
                + "and replace the lost nodes with 'replication node add ADDRESS'."
            : plan.Groups.Count == 0 ? "Every group has a majority, so the nodes would only be removed."
            : "All other groups have a majority, and keep their history.";
        context.Print(
            $"{nodes} {(plan.Resumed ? "This is the plan of an interrupted recovery. " : "")}{outcome}",
            new()
            {
                ["state"] = plan.Unchanged ? "unchanged" : isAccepted ? "recovered" : "planned",
                ["clusterId"] = plan.ClusterId,
                ["lostNodes"] = new JsonArray([.. plan.LostNodes.Select(id => (JsonNode)id)]),
                ["survivors"] = new JsonArray([.. plan.SurvivingNodes.Select(id => (JsonNode)id)]),
                ["resumed"] = plan.Resumed,
                ["groups"] = new JsonArray([.. plan.Groups.Select(JsonOf)]),
            });
    }

    private static bool IsLost(Group group) => group is { SourceNode: 0, Backup: 0, Emptied: false };

    private static string[] RowOf(Group group)
    {
        string later = $"writes after {DateTimeOffset.FromUnixTimeMilliseconds(group.WrittenUnixTimeMs):u}";
        return group switch
        {
            { SourceNode: > 0 } =>
            [
                group.Name, $"node {group.SourceNode}", $"{group.LastTerm}/{group.LastIndex}",
                $"{group.LastIndex - group.CommittedIndex}", later,
            ],
            { Backup: > 0 } => [group.Name, $"backup {group.Backup}", "-", "-", later],
            _ => [group.Name, group.Emptied ? "empty" : "no survivor", "-", "-", "everything"],
        };
    }

    private static JsonObject JsonOf(Group group) => new()
    {
        ["group"] = group.Name,
        ["node"] = group.SourceNode,
        ["lastTerm"] = group.LastTerm,
        ["lastIndex"] = group.LastIndex,
        ["committedIndex"] = group.CommittedIndex,
        ["writtenUnixTimeMs"] = group.WrittenUnixTimeMs,
        ["backup"] = group.Backup,
        ["emptied"] = group.Emptied,
    };
}
