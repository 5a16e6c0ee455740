using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;
using Replication.Primitives;

namespace Replication.Cli.Commands;

/// <summary>Appends a record, or an atomic batch.</summary>
internal static class LogAppendCommand
{
    private static readonly Argument<string[]> Values =
        new("VALUE") { Description = "the value; several with --batch", Arity = ArgumentArity.ZeroOrMore };

    private static readonly Option<bool> Batch =
        CommandLine.Flag("--batch", "append each VALUE, or each line of --file, as a record: all or none");

    private static readonly Option<string[]> Header =
        new("--header") { HelpName = "NAME=VALUE", Description = "a header of each record; may be repeated" };

    private static readonly Option<long?> Expected = CommandLine.Option<long?>(
        "--expected-position", "POSITION", "append only if the first record gets this position",
        text => StoreText.Positive(text));

    public static Command Create() => ClientContext.Define(
        new("append", "Append records and print their positions.")
        {
            LogOptions.Name, Values, KeyCommands.ValueFile, Batch, EncodingOption.Option, Header, Expected,
            LogOptions.Durability, PartitionOptions.Number, PartitionOptions.Key,
        },
        RunAsync, hasStore: false);

    private static async Task RunAsync(ClientContext context)
    {
        Dictionary<string, string> headers = LogText.Headers(context.Arguments.GetValue(Header) ?? []);
        if (context.Arguments.GetValue(PartitionOptions.Key) is { } key)
        {
            headers[PartitionedLog.KeyHeader] = key;
        }

        List<LogMessage> records = ValuesOf(context.Arguments).ConvertAll(value => new LogMessage(value, headers));
        long? expected = context.Arguments.GetValue(Expected);
        RemoteReplicatedLog log = await context.OpenLogAsync();

        // A plain append also works with a custom engine.
        LogAppendResult result = await context.Client.WaitAsync(
            "Appending",
            records is [var only] && headers.Count == 0 && expected is null
                ? log.TryAppendAsync(only.Value).AsTask()
                : log.TryAppendBatchAsync(records, new() { ExpectedPosition = expected }).AsTask());
        if (result.Outcome == WriteOutcome.ConditionFailed)
        {
            if (context.IsJson)
            {
                ReportLine.Write(new JsonObject { ["outcome"] = "conditionFailed", ["position"] = result.Position });
            }

            throw new NodeException(
                ExitCode.ConditionFailed,
                $"The next position of log '{log.Name}' is {result.Position}, not {expected}. Nothing was appended.");
        }

        KeyCommands.RequireCommitted(result.Outcome, result.Reason, result.Detail);
        JsonObject json = new() { ["outcome"] = "committed", ["position"] = result.Position };
        json.Reaching(context, result.Durability);
        if (context.HasChosenPartition() && PartitionName.TryParse(log.Name, out PartitionName partition))
        {
            json["partition"] = partition.Index;
        }

        if (context.Arguments.GetValue(Batch))
        {
            json["count"] = records.Count;
        }

        context.Print(string.Join(Environment.NewLine, records.Select((_, i) => result.Position + i)), json);
    }

    private static List<byte[]> ValuesOf(ParseResult parsed) =>
        (parsed.GetValue(Values) ?? [], parsed.GetValue(KeyCommands.ValueFile), parsed.GetValue(Batch)) switch
        {
            ([_, string extra, ..], _, false) => throw new ArgumentException(
                $"\"{extra}\" is one argument too many. Quote text that contains spaces, or add --batch."),
            (_, null, _) or (_, _, false) when parsed.GetValue(EncodingOption.Option) is not null =>
                throw new ArgumentException("--encoding applies only to the lines of --file with --batch."),
            ({ Length: > 0 } values, null, _) => [.. values.Select(KeyCommands.Literal)],
            ([], string path, false) => [KeyCommands.ReadValueFile(path, "record")],
            ([], string path, true) => LogText.Lines(
                KeyCommands.ReadFile(path, "batch", $"the limit is {LogLimits.MaxBatchBytes}. Split the batch."),
                parsed.GetValue(EncodingOption.Option)),
            _ => throw new ArgumentException("Give either VALUE or --file PATH."),
        };
}
