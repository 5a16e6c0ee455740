using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Errors;
using Replication.Grpc;
using Replication.Log;

namespace Replication.Cli.Commands;

/// <summary>Lists, resets and deletes the named consumers of a log.</summary>
internal static class LogConsumerCommands
{
    private static readonly Argument<string> Name = new("NAME") { Description = "the name of the consumer" };

    public static Command Create() => new("consumer", "List, reset or delete named consumers.")
    {
        ClientContext.Define(
            new("list", "Show each consumer's position and lag.") { LogOptions.Name, LogOptions.Consistency },
            ListAsync, hasStore: false),
        ClientContext.Define(
            new("reset", "Choose the record that a consumer gets next.")
            {
                LogOptions.Name, Name, LogOptions.From, LogOptions.Since, LogOptions.Durability,
            },
            ResetAsync, hasStore: false),
        ClientContext.Define(
            new("delete", "Delete a consumer. Stop its instances first, or they create it again.")
            {
                LogOptions.Name, Name, LogOptions.Durability,
            },
            DeleteAsync, hasStore: false),
    };

    public static IEnumerable<JsonObject> ToJson(LogInfo log) => log.Consumers.Select(consumer => new JsonObject
    {
        ["name"] = consumer.Name,
        ["position"] = consumer.Cursor.Position,
        ["cursor"] = consumer.Cursor.ToString(),
        ["lag"] = consumer.Lag,
        ["status"] = StatusOf(log, consumer),
        ["instance"] = consumer.ActiveInstance,
    });

    private static string StatusOf(LogInfo log, LogConsumerInfo consumer) =>
        consumer.Lag > log.Count ? "trimmed" : consumer.ActiveInstance is null ? "inactive" : "active";

    private static async Task ListAsync(ClientContext context)
    {
        LogInfo log = await context.GetLogInfoAsync();
        if (context.IsJson)
        {
            foreach (JsonObject consumer in ToJson(log))
            {
                ReportLine.Write(consumer);
            }

            return;
        }

        Terminal.WriteTable(
            ["Consumer", "Position", "Lag", "Status", "Instance"],
            log.Consumers.Select(each => new[]
            {
                each.Name, $"{each.Cursor.Position}", $"{each.Lag}", StatusOf(log, each), each.ActiveInstance ?? "",
            }));
    }

    private static async Task ResetAsync(ClientContext context)
    {
        LogStart start = LogOptions.StartOf(context.Arguments) ?? throw new ArgumentException(
            "Say where the consumer continues: --from start, --from end, --from POSITION or --since TIME.");
        try
        {
            await ChangeAsync(context, "reset", (log, name) => log.ResetConsumerAsync(name, start));
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Use --from start.", e);
        }
    }

    private static Task DeleteAsync(ClientContext context) =>
        ChangeAsync(context, "deleted", (log, name) => log.DeleteConsumerAsync(name));

    private static async Task ChangeAsync(
        ClientContext context, string effect, Func<RemoteReplicatedLog, string, ValueTask<bool>> change)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        RemoteReplicatedLog log = await context.OpenLogAsync();
        if (!await change(log, name))
        {
            throw new NodeException(
                ExitCode.KeyNotFound,
                $"Log '{log.Name}' has no consumer '{name}'. See 'replication log consumer list {log.Name}'.");
        }

        context.Print($"Consumer '{name}' was {effect}.", new() { ["outcome"] = effect, ["name"] = name });
    }
}
