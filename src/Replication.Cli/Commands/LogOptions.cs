using System.CommandLine;
using Replication.Cli.Settings;
using Replication.Grpc;
using Replication.Kv;
using Replication.Log;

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
        "--durability", "LEVEL", "quorum (default), all, regions:N, regions:NAME,NAME or geo:LINK",
        WriteDurability.Parse);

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
    public static async Task<RemoteReplicatedLog> OpenLogAsync(this ClientContext context)
    {
        await context.GetGroupsAsync();
        return context.Client.ReplicatedLog(context.Arguments.GetRequiredValue(Name))
            .WithDurability(context.Arguments.GetValue(Durability));
    }

    public static async Task<LogInfo> GetLogInfoAsync(this ClientContext context) =>
        await (await context.OpenLogAsync()).GetInfoAsync(context.Arguments.GetValue(Consistency) ?? default);
}
