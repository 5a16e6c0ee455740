using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;

namespace Replication.Cli.Commands;

/// <summary>The commands for a standby cluster. Each acts on the cluster at <c>--endpoints</c>.</summary>
internal static class StandbyCommands
{
    private static readonly Option<bool> All = CommandLine.Flag("--all", "list every group and partition");

    public static Command Create() => new("standby", "Copy a whole cluster to another region, and fail over.")
    {
        StandbySetupCommands.Create(),
        Define(new("status", "Show this cluster's role, the worst RPO, and what has no copy.") { All }, StatusAsync),
        Define(new("verify", "Compare the data of both clusters at the same revisions."), VerifyAsync),
        StandbySetupCommands.Update(),
        PromotionCommands.Switchover(),
        PromotionCommands.Failover(),
        FailbackCommand.Create(),
        KeptCopyCommands.Restore(),
        StandbySetupCommands.Delete(),
    };

    /// <summary>Adds the options that select a cluster, and the action.</summary>
    public static Command Define(Command command, Func<ClientContext, StandbyCluster, Task> action) =>
        ClientContext.Define(command, hasStore: false, action: async context =>
        {
            await context.GetGroupsAsync();
            try
            {
                await action(context, context.Client.Standby);
            }
            catch (LinkException e)
            {
                throw LinkCommands.Failure(e);
            }
        });

    /// <summary>Waits for work. Once it is slow, this names the other clusters that it may need.</summary>
    public static Task WaitAsync(
        ClientContext context, string description, Task work, params ClusterAddress?[] others) =>
        context.Client.WaitAsync(description, work, _ => others.OfType<ClusterAddress>().ToArray() is [_, ..] known
            ? [$"Waiting for {string.Join(" and ", known.AsEnumerable())}. 'standby status' shows the progress."]
            : []);

    /// <inheritdoc cref="WaitAsync"/>
    public static async Task<T> WaitAsync<T>(
        ClientContext context, string description, Task<T> work, params ClusterAddress?[] others)
    {
        await WaitAsync(context, description, (Task)work, others);
        return await work;
    }

    /// <summary>Gets the status of a cluster that must have a standby or a primary.</summary>
    public static async Task<StandbyStatus> GetPairedStatusAsync(StandbyCluster standby) =>
        await standby.GetStatusAsync() is { Peer: not null } status
            ? status
            : throw new LinkException(
                LinkError.NotFound,
                "This cluster has neither a standby nor a primary. Check --endpoints, or run 'standby create'.");

    public static void Print(ClientContext context, IEnumerable<string> lines, JsonObject json) =>
        context.Print(string.Join(Environment.NewLine, lines.Select(DataText.Printable)), json);

    private static async Task StatusAsync(ClientContext context, StandbyCluster standby)
    {
        StandbyStatus status = await standby.GetStatusAsync();
        if (context.IsJson)
        {
            Console.WriteLine(StandbyJson.Of(status).ToJsonLine());
        }
        else
        {
            StandbyText.Write(status, context.Arguments.GetValue(All));
        }
    }

    private static async Task VerifyAsync(ClientContext context, StandbyCluster standby)
    {
        List<GroupComparison> results =
            await WaitAsync(context, "Comparing", standby.VerifyAsync().ToListAsync().AsTask());
        int different = results.Count(result => result.Differs);
        int equal = results.Count(result => result.Problem is null);
        context.ExitCode = different > 0 ? ExitCode.ProblemsFound
            : equal < results.Count ? ExitCode.CheckIncomplete
            : ExitCode.Stopped;
        if (context.IsJson)
        {
            results.ForEach(result => Console.WriteLine(StandbyJson.Of(result).ToJsonLine()));
            return;
        }

        string[] lines =
        [
            .. GroupNames.ByReason(
                from result in results
                where result.Problem is not null
                select (result.Differs ? "Different" : "Not compared", result.Group, result.Problem!)),
            $"Groups: {equal} equal, {different} different, {results.Count - equal - different} not compared. "
                + $"Equal keys and records: {results.Sum(result => result.Items)}.",
        ];
        Print(context, lines, []);
    }
}
