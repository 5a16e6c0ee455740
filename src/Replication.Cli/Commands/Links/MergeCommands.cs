using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>The parts of the link commands that concern active-active links.</summary>
internal static class MergeCommands
{
    public static Option<string[]> Merge { get; } = new("--merge")
    {
        HelpName = "PREFIX=TYPE",
        Description = "active-active: merge these keys as register, counter or set; repeatable",
        Arity = ArgumentArity.OneOrMore,
    };

    public static Option<TimeSpan?> MaxAbsence { get; } = CommandLine.Option<TimeSpan?>(
        "--max-absence", "DURATION", "active-active: how long a cluster may be unreachable (168h)",
        text => Quantities.Duration(text));

    public static Option<Guid?> Peer { get; } = CommandLine.Option<Guid?>(
        "--peer-cluster", "UUID", "active-active: remove only this lost cluster", text => SettingText.ClusterId(text));

    public static Command Conflicts() => LinkCommands.Define(
        new("conflicts", "Show the concurrent writes that an active-active link discarded here."),
        (context, links) => OutputPipe.WhileOpenAsync(stop => PrintConflictsAsync(context, links, stop)),
        (context, links) => PrintConflictsAsync(context, links.Partitions[0], CancellationToken.None));

    /// <summary>Gets the active-active link that the options describe; null for an active-passive one.</summary>
    public static ActiveActiveLink? LinkOf(ParseResult parsed, LinkDefinition ends)
    {
        if (parsed.GetValue(Merge) is not [_, ..] rules)
        {
            return parsed.GetValue(MaxAbsence) is null
                ? null
                : throw new ArgumentException("--max-absence needs --merge.");
        }

        ActiveActiveLink link = new(ends.Name, ends.Source, Array.ConvertAll(rules, RuleOf)) { Target = ends.Target };
        return ends is { Prefix.IsEmpty: true, Arbiter: null }
            ? link with { MaxAbsence = parsed.GetValue(MaxAbsence) ?? link.MaxAbsence }
            : throw new ArgumentException("--merge cannot be combined with --prefix or --arbiter.");
    }

    /// <summary>Leaves an active-active link or removes a peer. Returns false if the command means neither.</summary>
    public static async Task<bool> TryDeleteAsync(ClientContext context, GroupLinks links)
    {
        string name = LinkCommands.NameOf(context);
        if (context.Arguments.GetValue(Peer) is { } peer)
        {
            Confirmation.Require(
                context.Arguments,
                $"This cluster stops exchanging writes with cluster {peer}, whose unsent writes are lost. That "
                + "cluster can join again only after deleting its merged keys. Repeat this on each remaining cluster.");
            await LinkCommands.ReportAsync(context, links.RemovePeerAsync(name, peer), "updated");
            return true;
        }

        if ((await links.GetStatusAsync()).ActiveActive?.Name != name)
        {
            return false;
        }

        Confirmation.Require(
            context.Arguments,
            "This cluster leaves the link and keeps its keys. Writes that have not been exchanged never will be, and "
            + "its conflict log is deleted. It can join again only after deleting the merged keys.");
        await LinkCommands.ReportDeleteAsync(context, links);
        return true;
    }

    private static MergeRule RuleOf(string text)
    {
        int at = text.LastIndexOf('=');
        return at >= 0 && text[(at + 1)..] is ("register" or "counter" or "set") and var type
            ? new(text[..at], Enum.Parse<MergeType>(type, ignoreCase: true))
            : throw new ArgumentException(
                $"--merge is \"{text}\": PREFIX=register, PREFIX=counter or PREFIX=set is expected.");
    }

    private static async Task PrintConflictsAsync(ClientContext context, GroupLinks links, CancellationToken stop)
    {
        long last = 0;
        await foreach ((long id, var key, var winner, var loser) in links.ReadConflictsAsync(0, stop))
        {
            if (id > last + 1)
            {
                await Console.Error.WriteLineAsync(
                    $"Conflicts {last + 1} to {id - 1} are no longer kept.", CancellationToken.None);
            }

            last = id;
            string start = $"{id}\t{DataText.Escape(key.Span)}";
            context.Print($"{start}\twon\t{Row(winner)}\n{start}\tlost\t{Row(loser)}", new JsonObject
            {
                { "id", id },
                DataText.Property("key", key.Span),
                { "winner", ToJson(winner) },
                { "loser", ToJson(loser) },
            });
        }

        if (last == 0)
        {
            await Console.Error.WriteLineAsync("This cluster has logged no conflicts.", CancellationToken.None);
        }
    }

    private static string Row(ConflictingWrite write) =>
        $"{write.ClusterId}\t{DateTimeOffset.FromUnixTimeMilliseconds(write.Timestamp.UnixMilliseconds):O}\t"
        + $"{TypeOf(write)}{(write.IsTruncated ? " (truncated)" : "")}\t"
        + DataText.Escape(write.Value.Span);

    private static JsonObject ToJson(ConflictingWrite write) => new()
    {
        { "cluster", write.ClusterId },
        { "timestamp", $"{write.Timestamp.Value}" },
        { "type", TypeOf(write) },
        DataText.Property("value", write.Value.Span),
        { "truncated", write.IsTruncated },
    };

    private static string TypeOf(ConflictingWrite write) => write.IsDelete ? "delete" : "put";
}
