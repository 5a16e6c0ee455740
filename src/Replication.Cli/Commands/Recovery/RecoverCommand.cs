using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using Replication.Parsing;
using Group = Replication.Grpc.Api.V1.RecoverResponse.Types.Group;

namespace Replication.Cli.Commands;

/// <summary>Continues from the surviving nodes after others are lost for good. It first shows what that costs.
/// </summary>
internal static class RecoverCommand
{
    // The lost nodes may never answer.
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(3);

    private static readonly Option<int[]> LostNodes = CommandLine.Option(
        "--lost-nodes", "IDS", "the nodes that can never run again, comma-separated",
        text => Array.ConvertAll(Split(text), id => SettingText.Node(id).Value));

    private static readonly Option<string[]> Fill = CommandLine.Option(
        "--fill", "GROUPS", "groups without a survivor to restore from the newest backup, comma-separated", Split);

    private static readonly Option<string> From = CommandLine.Option(
        "--from", "DIRECTORY", "the backups, as an absolute path on the node (default: its --backup-to)", text => text);

    private static readonly Option<string[]> Empty = CommandLine.Option(
        "--empty", "GROUPS", "groups without a survivor that start empty, comma-separated", Split);

    private static readonly Option<bool> OtherCluster =
        CommandLine.Flag("--allow-other-cluster", "let --fill use a backup that an unrelated cluster took");

    private static readonly Option<bool> Cancel =
        CommandLine.Flag("--cancel", "call an interrupted recovery off, and admit its lost nodes again");

    // Consent must be given each time, so it is not read from a configuration file or the environment.
    private static readonly Option<string> Accept = CommandLine.Option(
        "--accept-data-loss", "UUID", "the cluster that may lose acknowledged data; without it, only the plan is shown",
        text => Guid.TryParse(text, out Guid id) && id != Guid.Empty
            ? text
            : throw new FormatException("the cluster's id is expected"));

    public static Command Create() => ClientContext.Define(
        new Command("recover", "UNSAFE: continue from the running nodes after others are lost for good.")
            .With(LostNodes, Fill, From, OtherCluster, Empty, Accept, Cancel),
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
            AllowOtherCluster = given.GetValue(OtherCluster),
        };
        if (given.GetValue(Cancel))
        {
            if (!request.Equals(new RecoverRequest()))
            {
                throw new FormatException("--cancel ends the whole recovery. Leave out the nodes, groups and consent.");
            }

            await CancelAsync(context);
            return;
        }

        if (request is { Fill.Count: 0 } and ({ BackupDirectory.Length: > 0 } or { AllowOtherCluster: true }))
        {
            string option = request.AllowOtherCluster ? OtherCluster.Name : From.Name;
            throw new FormatException($"{option} needs --fill, which names the groups to restore.");
        }

        bool isAccepted = request.AcceptDataLoss.Length > 0;
        using IDisposable interrupt = Terminal.OnInterrupt(
            isAccepted ? "The recovery may be unfinished. Repeat it, or use --cancel." : "Nothing was changed.");
        RecoverResponse plan = await CallAsync(
            context, isAccepted ? "Recovering" : "Planning", client => client.Recovery.RecoverAsync(request, default));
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

    private static async Task CancelAsync(ClientContext context)
    {
        using IDisposable interrupt = Terminal.OnInterrupt("The cancel may be unfinished. Run the command again.");
        CancelRecoveryResponse done =
            await CallAsync(context, "Cancelling", client => client.Recovery.CancelAsync(default));
        context.Print(
            done.Unchanged
                ? "No recovery is unfinished, so there is nothing to cancel."
                    + (done.LostNodes.Count == 0 ? "" : " A finished recovery cannot be cancelled. Nodes that are "
                        + $"given up: {string.Join(", ", done.LostNodes)}. See 'Nodes that return' in the manual.")
                : $"The recovery is cancelled. Nodes that are admitted again: {string.Join(", ", done.AdmittedNodes)}.",
            new()
            {
                ["state"] = done.Unchanged ? "unchanged" : "cancelled",
                ["admittedNodes"] = new JsonArray([.. done.AdmittedNodes.Select(id => (JsonNode)id)]),
                ["lostNodes"] = new JsonArray([.. done.LostNodes.Select(id => (JsonNode)id)]),
                ["survivors"] = new JsonArray([.. done.SurvivingNodes.Select(id => (JsonNode)id)]),
            });
    }

    // A client prefers nodes that are ready, and the named nodes may be if they have returned. The survivors of an
    // unfinished recovery refuse those.
    private static async Task<ReplicationClientOptions> ChooseNodesAsync(ClientContext context)
    {
        ReplicationClientOptions options = ClientContext.OptionsOf(context.Settings, context.Settings.Change.Timeout);
        options.DiscoverMembers = false;
        Survey survey = await context.Client.CreateSurvey().RunAsync(SurveyTimeout, default);
        Uri[] survivors =
            [.. survey.Nodes.Where(node => node.Report?.Record?.IsRecovering == true).Select(n => new Uri(n.Address))];
        if (survivors.Length > 0)
        {
            Uri[] given = [.. survivors.Intersect(options.Endpoints)];
            options.Endpoints.Clear();
            Array.ForEach(given.Length > 0 ? given : survivors, options.Endpoints.Add);
        }

        return options;
    }

    private static async Task<T> CallAsync<T>(ClientContext context, string work, Func<ReplicationClient, Task<T>> call)
    {
        await context.GetGroupsAsync();
        using ReplicationClient patient = new(await ChooseNodesAsync(context));
        try
        {
            // This passes over endpoints that hang, which the long call would wait for.
            await patient.GetGroupsAsync();
            Task<T> running = call(patient);
            await Terminal.WithProgressAsync(work, WaitNotices.WatchAsync(running, () => FindSilentAsync(context)));
            return await running;
        }
        catch (QuorumUnavailableException e)
        {
            throw new NodeException(
                ExitCode.NotDone,
                $"{work} did not finish. {e.Message} Run the command again, with a longer --change-timeout if needed.",
                e);
        }
    }

    private static async Task<string[]> FindSilentAsync(ClientContext context)
    {
        int[] lost = context.Arguments.GetValue(LostNodes) ?? [];
        Survey survey = await context.Client.CreateSurvey().RunAsync(SurveyTimeout, default);

        // An endpoint without an id may be a lost node.
        return survey.Nodes.All(node => node.Report is null)
            ? ["No survivor responds. The command continues when one returns; interrupt it to prevent that."]
            : [
                .. from node in survey.Nodes
                   where node is { Id: > 0, WasAsked: true, State: NodeState.Unreachable }
                       && !lost.Contains(node.Id) && !survey.IsGivenUp(node.Id)
                       && !Grpc.Doctor.RecordRules.IsNamedAsLost(survey, node.Id)
                   select $"Still waiting, and node {node.Id} at {node.Address} is unavailable. {node.Error}",
            ];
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
