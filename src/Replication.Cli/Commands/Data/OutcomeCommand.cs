using System.CommandLine;
using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Nodes;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>Reports how a tentative write ended.</summary>
internal static class OutcomeCommand
{
    private static readonly Argument<TentativeWrite> Id =
        CommandLine.Argument("ID", "the id that a write with --durability tentative printed", TentativeWrite.Parse);

    public static Command Create() => ClientContext.Define(
        new Command("outcome", "Print how a tentative write ended, waiting up to --timeout.") { Id }.WithPartition(),
        RunAsync);

    private static async Task RunAsync(ClientContext context)
    {
        IKeyValueStore store = await context.OpenPartitionAsync();
        Stopwatch waited = Stopwatch.StartNew();
        TentativeOutcome outcome;
        while ((outcome = await store.GetOutcomeAsync(context.Arguments.GetValue(Id))).State == TentativeState.Pending
            && waited.Elapsed < context.Timeout)
        {
            await Task.Delay(50);
        }

        string state = JsonNamingPolicy.CamelCase.ConvertName($"{outcome.State}");
        context.Print(state, new JsonObject { ["outcome"] = state }.At(outcome.Position));
        context.ExitCode = outcome.State switch
        {
            TentativeState.Committed => ExitCode.Stopped,
            TentativeState.ConditionFailed => ExitCode.ConditionFailed,
            TentativeState.Lost => ExitCode.Lost,
            _ => ExitCode.Indeterminate,
        };
    }
}
