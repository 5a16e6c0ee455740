using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>Lists, resets and deletes the named consumers of a log.</summary>
internal static class LogConsumerCommands
{
    private static readonly Argument<string> Name = new("NAME") { Description = "the name of the consumer" };

    public static Command Create() => new("consumer", "List, reset or delete named consumers.")
    {
        ClientContext.Define(
            new("list", "Show each consumer's position and lag.")
            {
                LogOptions.Name, LogOptions.Consistency, PartitionOptions.Number, PartitionOptions.Key,
            },
            ListAsync, hasStore: false),
        ClientContext.Define(
            new("reset", "Choose the record that a consumer gets next.")
            {
                LogOptions.Name, Name, LogOptions.From, LogOptions.Since, LogOptions.ExactDurability,
                PartitionOptions.Number, PartitionOptions.Key,
            },
            ResetAsync, hasStore: false),
        ClientContext.Define(
            new("delete", "Delete a consumer. Stop its instances first, or they create it again.")
            {
                LogOptions.Name, Name, LogOptions.ExactDurability, PartitionOptions.Number, PartitionOptions.Key,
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
        LogPart[] parts = await context.OpenLogsAsync();
        LogInfo[] logs = await context.GetInfosAsync(parts);
        if (context.IsJson)
        {
            foreach (JsonObject consumer in
                logs.SelectMany((log, i) => ToJson(log).Select(json => json.In(parts[i].Partition))))
            {
                ReportLine.Write(consumer);
            }

            return;
        }

        Terminal.WriteTable(
            Cells("Consumer", "Partition", "Position", "Lag", "Status", "Instance"),
            logs.SelectMany((log, i) => log.Consumers.Select(each => Cells(
                each.Name, $"{i}", $"{each.Cursor.Position}", $"{each.Lag}", StatusOf(log, each),
                each.ActiveInstance ?? ""))).OrderBy(row => row[0], StringComparer.Ordinal));

        string[] Cells(string name, string partition, params string[] rest) =>
            parts[0].Partition is null ? [name, .. rest] : [name, partition, .. rest];
    }

    private static async Task ResetAsync(ClientContext context)
    {
        LogStart start = LogOptions.StartOf(context.Arguments) ?? throw new ArgumentException(
            "Say where the consumer continues: --from start, --from end, --from POSITION or --since TIME.");
        try
        {
            await ChangeAsync(context, "reset", start, (log, name) => log.ResetConsumerAsync(name, start));
        }
        catch (LogTrimmedException e)
        {
            throw new NodeException(ExitCode.KeyNotFound, $"{e.Message} Use --from start.", e);
        }
    }

    private static Task DeleteAsync(ClientContext context) =>
        ChangeAsync(context, "deleted", default, (log, name) => log.DeleteConsumerAsync(name));

    private static async Task ChangeAsync(
        ClientContext context, string effect, LogStart start, Func<IReplicatedLog, string, ValueTask<bool>> change)
    {
        string name = context.Arguments.GetRequiredValue(Name);
        string log = context.Arguments.GetRequiredValue(LogOptions.Name);
        LogPart[] parts = await context.OpenLogsAsync(start);
        if (!(await PartitionCalls.EachAsync(parts, (part, _) => change(part.Log, name), default)).Contains(true))
        {
            throw new NodeException(
                ExitCode.KeyNotFound,
                $"Log '{log}' has no consumer '{name}'. See 'replication log consumer list {log}'.");
        }

        context.Print($"Consumer '{name}' was {effect}.", new() { ["outcome"] = effect, ["name"] = name });
    }
}
