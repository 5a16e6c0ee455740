using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Kv;

namespace Replication.Cli.Commands;

/// <summary>Lists keys in order, holding one page in memory at a time.</summary>
internal static class ScanCommand
{
    private const int PageSize = 1000;
    private const int MaxCellBytes = 256;

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum keys to list (default: all)", int.MaxValue);

    private static readonly Option<bool> Reverse = CommandLine.Flag("--reverse", "start at the last key");
    private static readonly Option<bool> KeysOnly = CommandLine.Flag("--keys-only", "leave out the values");
    private static readonly Option<bool> CountOnly = CommandLine.Flag("--count-only", "count the whole range instead");

    public static Command Create() => ClientContext.Define(
        new Command("scan", "List keys and values in key order, from one revision.")
            .WithRange().With(Limit, Reverse, KeysOnly, CountOnly, PartialReads.Option).WithConsistency(),
        ScanAsync);

    private static async Task ScanAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        long remaining = parsed.GetValue(Limit) ?? long.MaxValue;
        ReadConsistency consistency = StoreOptions.ConsistencyOf(parsed);
        RangeQuery query = new(StoreOptions.BoundsOf(parsed).ToRange())
        {
            Limit = (int)Math.Min(remaining, PageSize),
            Reverse = parsed.GetValue(Reverse),
            KeysOnly = parsed.GetValue(KeysOnly),
            CountOnly = parsed.GetValue(CountOnly),
        };
        PartialReads reads = new(context, await context.OpenStoreAsync(), consistency);
        if (query.CountOnly)
        {
            KeyValuePage counted = await reads.ReadRangeAsync(query);
            context.ReportLevel(consistency, counted.Level);
            context.Print($"{counted.Count}", WithSource(new() { ["count"] = counted.Count }, counted, context));
            return;
        }

        KeyValuePage? source = null;
        await foreach (KeyValuePage page in reads.EnumeratePagesAsync(query))
        {
            // With revisions, later pages are snapshots of the first, so its level describes the whole scan.
            if (source is not { Revision: > 0 })
            {
                source = page;
                context.ReportLevel(consistency, page.Level);
            }

            Write(context, page.Items.Take(int.CreateSaturating(remaining)), source);
            remaining -= page.Items.Count;
            if (remaining < 0 || (remaining == 0 && page.HasMore))
            {
                await Console.Error.WriteLineAsync("More keys follow. Raise --limit to list them.");
            }

            if (remaining <= 0 || OutputPipe.IsClosed)
            {
                return;
            }
        }
    }

    private static void Write(ClientContext context, IEnumerable<KeyValueItem> items, KeyValuePage source)
    {
        (bool keysOnly, bool hasRevisions) = (context.Arguments.GetValue(KeysOnly), source.Revision > 0);
        if (!context.IsJson && !keysOnly && !Console.IsOutputRedirected)
        {
            Terminal.WriteTable(["Key", "Value", hasRevisions ? "Revision" : "Version"], items.Select(item => new[]
            {
                DataText.Escape(item.Key.Span), Shorten(item.Value.Span),
                $"{(hasRevisions ? item.ModRevision : item.Version.Value)}",
            }));
            return;
        }

        foreach (KeyValueItem item in items)
        {
            Console.WriteLine(context.IsJson
                ? WithSource(ResultJson.Of(item, keysOnly, hasRevisions), source, context).ToJsonString()
                : DataText.Row(item, keysOnly));
        }
    }

    private static JsonObject WithSource(JsonObject json, KeyValuePage page, ClientContext context) =>
        json.ServedBy(page.Node, page.Level, page.Staleness).At(page.Position, context.Session);

    private static string Shorten(ReadOnlySpan<byte> value) => value.Length <= MaxCellBytes
        ? DataText.Escape(value)
        : $"{DataText.Escape(value[..MaxCellBytes])}... ({value.Length:N0} bytes)";
}
