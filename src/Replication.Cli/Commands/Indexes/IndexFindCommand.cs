using System.CommandLine;
using System.Text.Json;
using Replication.Cli.Output;
using Replication.Patterns.Collections;

namespace Replication.Cli.Commands;

/// <summary>Lists items in the order of an index, holding one page in memory at a time.</summary>
internal static class IndexFindCommand
{
    private const int PageItems = 1000;

    private static readonly Argument<string[]> Values = new("VALUE")
    {
        Description = "the values of the index's first members, in its order (default: all items)",
        Arity = ArgumentArity.ZeroOrMore,
    };

    private static readonly Option<string> From =
        CommandLine.Option("--from", "VALUE", "the lowest value of the next member, included", text => text);

    private static readonly Option<string> To =
        CommandLine.Option("--to", "VALUE", "the value of that member at which the range ends, excluded", text => text);

    private static readonly Option<bool> ExcludeFrom = CommandLine.Flag("--exclude-from", "exclude that of --from");
    private static readonly Option<bool> IncludeTo = CommandLine.Flag("--include-to", "include that of --to");
    private static readonly Option<bool> Reverse = CommandLine.Flag("--reverse", "start at the last item");

    private static readonly Option<bool> AsJson =
        CommandLine.Flag("--as-json", "the values of strings are JSON too, so that null is not the text \"null\"");

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum items to list (default: all)", int.MaxValue);

    private static readonly Option<string> After =
        CommandLine.Option("--after", "CURSOR", "continue the same lookup after this cursor", text => text);

    public static Command Create() => ClientContext.Define(
        new Command("find", "List the items that have some values, or a range of them, in an index.")
        {
            IndexCommands.Name, Values, From, To, ExcludeFrom, IncludeTo, AsJson, Reverse, Limit, After,
            ItemRows.KeysOnly, IndexCommands.Prefix, IndexCommands.Id,
        }.WithConsistency().WithPartition(),
        context => OutputPipe.WhileOpenAsync(stop => FindAsync(context, stop)));

    private static async Task FindAsync(ClientContext context, CancellationToken stop)
    {
        ParseResult parsed = context.Arguments;
        ReadConsistency level = StoreOptions.ConsistencyOf(parsed, context.StoreName);
        ClusterIndex index = await IndexCommands.FindOneAsync(
            context, level.IsSpecified && level.Level != ReadLevel.Snapshot ? level : IndexCommands.Level,
            isForLookup: true);
        PartitionedStore? whole = await context.OpenWholeStoreAsync();
        int[] partitions = whole?.PartitionsOf(KeyRange.Prefix(index.Definition.PrefixBytes), level) ?? [0];
        IReadOnlyList<IKeyValueStore> stores = whole?.Partitions ?? [index.Parts[0].Store];
        IndexQuery query = QueryOf(parsed, index.Definition);

        // The bounds may change between calls, as those of "the last 7 days" do. A cursor never widens them.
        ContinuationTokens cursors = new(CollectionKeys.Of(stores[0], index.Definition.Prefix), "lookup")
        {
            Query = $"{index.Definition.Id} {query.Reverse} {string.Join(',', query.Match)}",
        };
        if (parsed.GetValue(After) is { Length: > 0 } after)
        {
            query = query with { After = cursors.DecodeBytes(after) };
        }

        HashSet<ReadLevel> served = [];
        for (long left = parsed.GetValue(Limit) ?? long.MaxValue; ;)
        {
            (IReadOnlyList<KeyValueItem> items, bool hasMore, KeyValuePage[] pages) = await IndexMerge.ReadAsync(
                partitions, query with { Limit = (int)Math.Min(left, PageItems) },
                (at, part, token) => stores[at].ReadIndexAsync(part, level, token), stop);
            foreach (KeyValuePage page in pages)
            {
                if (served.Add(page.Level))
                {
                    context.ReportLevel(level, page.Level);
                }
            }

            ItemRow[] rows = [.. items.Select(item => RowOf(item, pages))];
            ItemRows.Write(context, rows, hasRevisions: true);
            left -= rows.Length;
            if (!hasMore)
            {
                return;
            }

            if (left == 0)
            {
                await Console.Error.WriteLineAsync(
                    $"More items follow. Continue with --after {rows[^1].Cursor}", CancellationToken.None);
                return;
            }

            query = query.ContinueAfter(items[^1]);
        }

        ItemRow RowOf(KeyValueItem item, KeyValuePage[] pages)
        {
            int? partition = whole?.PartitionOf(item.Key);
            return new(item, pages[Array.IndexOf(partitions, partition ?? 0)], partition)
            {
                Cursor = cursors.Encode(query.PositionOf(item)),
            };
        }
    }

    private static IndexQuery QueryOf(ParseResult parsed, IndexDefinition index)
    {
        string[] values = parsed.GetValue(Values) ?? [];
        (string? from, string? to) = (parsed.GetValue(From), parsed.GetValue(To));
        if (values.Length + ((from ?? to) is null ? 0 : 1) > index.Members.Count)
        {
            throw new ArgumentException(
                $"Index {index} has only the member(s) {string.Join(", ", index.Members.Select(each => each.Path))}. "
                + "Give at most one VALUE for each, and none for the member that --from and --to apply to.");
        }

        if ((parsed.GetValue(ExcludeFrom) && from is null) || (parsed.GetValue(IncludeTo) && to is null))
        {
            throw new ArgumentException("--exclude-from needs --from, and --include-to needs --to.");
        }

        return new(index)
        {
            Match = [.. values.Select(JsonOf)],
            From = from is null ? null : JsonOf(from, values.Length),
            To = to is null ? null : JsonOf(to, values.Length),
            ExcludesFrom = parsed.GetValue(ExcludeFrom),
            IncludesTo = parsed.GetValue(IncludeTo),
            Reverse = parsed.GetValue(Reverse),
        };

        // Any text is a string, so only an option can tell that it is JSON.
        string JsonOf(string text, int member) => index.Members[member].Type switch
        {
            IndexMemberType.String when parsed.GetValue(AsJson) => text,
            IndexMemberType.Number when index.Rules?.Members[member].Names is [_, ..] && text != "null"
                && text is [var first, ..] && char.IsLetter(first) => $"\"{JsonEncodedText.Encode(text)}\"",
            IndexMemberType.Number or IndexMemberType.Boolean => text,
            not IndexMemberType.String when text is "null" or ['"', ..] => text,
            _ => $"\"{JsonEncodedText.Encode(text)}\"",
        };
    }
}
