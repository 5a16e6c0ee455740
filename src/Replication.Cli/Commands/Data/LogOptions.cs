using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>The arguments that the log commands share.</summary>
internal static class LogOptions
{
    public static Argument<string> Name { get; } = new("LOG") { Description = "the name of the log" };

    public static Option<LogStart?> From { get; } = CommandLine.Option<LogStart?>(
        "--from", "POSITION", "the first position, or start, end or an ISO 8601 time", text => LogText.Start(text));

    public static Option<DateTimeOffset?> Since { get; } = CommandLine.Option<DateTimeOffset?>(
        "--since", "TIME", "start at an ISO 8601 time, or a duration ago such as 10min",
        text => LogText.Since(text, DateTimeOffset.UtcNow));

    public static Option<WriteDurability> Durability { get; } = CommandLine.Option(
        "--durability", "LEVEL", "quorum (default), all, regions:N, regions:NAME,NAME or geo:LINK[,FALLBACK]",
        WriteDurability.Parse);

    /// <summary>Gets the option for commands that do not learn which durability they reached.</summary>
    public static Option<WriteDurability> ExactDurability { get; } = CommandLine.Option(
        "--durability", "LEVEL", "quorum (default), all, regions:N, regions:NAME,NAME or geo:LINK",
        text => WriteDurability.Parse(text) is { Fallback: null } level ? level : throw new FormatException(
            $"'{text}' has a fallback, but this command could not tell whether it was used. Give one level."));

    public static Option<ReadConsistency?> Consistency { get; } = CommandLine.Option<ReadConsistency?>(
        "--consistency", "LEVEL", "linearizable (default), lease, bounded:2s or prefix; a standby serves the last two",
        text => ReadConsistency.Parse(text));

    public static LogStart? StartOf(ParseResult parsed) => (parsed.GetValue(From), parsed.GetValue(Since)) switch
    {
        (var start, null) => start,
        (null, { } time) => LogStart.At(time),
        _ => throw new ArgumentException("Give either --from or --since."),
    };

    /// <summary>Connects first, because a rejected write does not say why no node could be reached.</summary>
    public static async Task<RemoteReplicatedLog> OpenLogAsync(this ClientContext context) =>
        context.Client.ReplicatedLog(await context.ChooseGroupAsync(context.Arguments.GetRequiredValue(Name)))
            .WithDurability(DurabilityOf(context));

    /// <summary>Opens a partitioned log; null if the log is ordinary or the user chose a partition.</summary>
    public static async Task<PartitionedLog?> OpenWholeLogAsync(this ClientContext context) =>
        context.HasChosenPartition()
            ? null
            : (await context.OpenPartitionedLogAsync(context.Arguments.GetRequiredValue(Name)))
                ?.WithDurability(DurabilityOf(context));

    /// <summary>Opens all partitions with their numbers, or else the one log or partition without a number.</summary>
    /// <param name="context">The command.</param>
    /// <param name="start">A start that must apply to all of them.</param>
    public static async Task<LogPart[]> OpenLogsAsync(this ClientContext context, LogStart start = default)
    {
        PartitionedLog? whole = await context.OpenWholeLogAsync();
        whole?.CheckStart(start);
        return whole is null
            ? [new(await context.OpenLogAsync(), null)]
            : [.. whole.Partitions.Select((log, index) => new LogPart(log, index))];
    }

    public static Task<LogInfo[]> GetInfosAsync(this ClientContext context, LogPart[] parts) =>
        PartitionCalls.EachAsync(
            parts, (part, stop) => part.Log.GetInfoAsync(context.Arguments.GetValue(Consistency) ?? default, stop),
            default);

    /// <summary>Adds the durability that a write reached to its output, if the command gave a fallback.</summary>
    public static JsonObject Reaching(this JsonObject json, ClientContext context, WriteDurability reached)
    {
        if (DurabilityOf(context) is { Fallback: not null } requested)
        {
            context.ReportDurability(requested, reached);
            json["durability"] = $"{reached}";
        }

        return json;
    }

    private static WriteDurability DurabilityOf(ClientContext context) => context.Arguments.GetValue(
        context.Arguments.CommandResult.Command.Options.Contains(ExactDurability) ? ExactDurability : Durability);
}

/// <summary>A log, with its number if a command works on all partitions.</summary>
internal sealed record LogPart(IReplicatedLog Log, int? Partition)
{
    /// <summary>Gets the start of a line about it.</summary>
    public string Label => Partition is null ? "" : $"Partition {Partition}: ";
}
