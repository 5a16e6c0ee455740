using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>Lists keys in order, holding one page in memory at a time.</summary>
internal static class ScanCommand
{
    private const int PageSize = 1000;
    private const string MoreKeys = "More keys follow. Raise --limit to list them.";

    private static readonly Option<int?> Limit =
        CommandLine.Number("--limit", "maximum keys to list (default: all)", int.MaxValue);

    private static readonly Option<bool> Reverse = CommandLine.Flag("--reverse", "start at the last key");
    private static readonly Option<bool> CountOnly = CommandLine.Flag("--count-only", "count the whole range instead");

    public static Command Create() => ClientContext.Define(
        new Command("scan", "List keys and values in key order, from one revision.")
            .WithRange().With(Limit, Reverse, ItemRows.KeysOnly, CountOnly, PartialReads.Option).WithConsistency()
            .WithPartition(),
        ScanAsync);

    private static async Task ScanAsync(ClientContext context)
    {
        ParseResult parsed = context.Arguments;
        long remaining = parsed.GetValue(Limit) ?? long.MaxValue;
        ReadConsistency consistency = StoreOptions.ConsistencyOf(parsed, context.StoreName);
        RangeQuery query = new(StoreOptions.BoundsOf(parsed).ToRange())
        {
            Limit = (int)Math.Min(remaining, PageSize),
            Reverse = parsed.GetValue(Reverse),
            KeysOnly = parsed.GetValue(ItemRows.KeysOnly),
            CountOnly = parsed.GetValue(CountOnly),
        };
        if (await context.OpenWholeStoreAsync() is { } whole)
        {
            await (parsed.GetValue(PartialReads.Option) is not null
                ? throw new ArgumentException("--partial applies only to a gateway. To skip partitions, scan the "
                    + "others with --partition.")
                : query.CountOnly ? CountAsync(context, whole, query, consistency)
                : MergeAsync(context, whole.ScanAsync(query, consistency, null, default), consistency, remaining));
            return;
        }

        PartialReads reads = new(context, await context.OpenPartitionAsync(), consistency);
        if (query.CountOnly)
        {
            KeyValuePage counted = await reads.ReadRangeAsync(query);
            context.ReportLevel(consistency, counted.Level);
            JsonObject json = new() { ["count"] = counted.Count };
            context.Print($"{counted.Count}", ItemRows.WithSource(json, counted, context));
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

            IEnumerable<KeyValueItem> items = page.Items.Take(int.CreateSaturating(remaining));
            ItemRows.Write(
                context, items.Select(item => new ItemRow(item, source, null)), hasRevisions: source.Revision > 0);
            remaining -= page.Items.Count;
            if (remaining < 0 || (remaining == 0 && page.HasMore))
            {
                await Console.Error.WriteLineAsync(MoreKeys);
            }

            if (remaining <= 0 || OutputPipe.IsClosed)
            {
                return;
            }
        }
    }

    private static async Task CountAsync(
        ClientContext context, PartitionedStore store, RangeQuery query, ReadConsistency consistency)
    {
        KeyValuePage[] pages = await PartitionCalls.EachAsync(
            store.PartitionsOf(query.Range, consistency),
            (index, stop) => store.Partitions[index].ReadRangeAsync(query, consistency, stop), default);
        (long count, ReadLevel weakest) = (pages.Sum(page => page.Count), pages.Max(page => page.Level));
        context.ReportLevel(consistency, weakest);
        context.Print($"{count}", new() { ["count"] = count, ["consistency"] = ResultJson.NameOf(weakest) });
    }

    private static async Task MergeAsync(
        ClientContext context, IAsyncEnumerable<PartitionScan.Cursor> keys, ReadConsistency consistency, long remaining)
    {
        List<ItemRow> rows = [];
        HashSet<ReadLevel> levels = [];
        long bytes = 0;
        await foreach (PartitionScan.Cursor at in keys)
        {
            if (--remaining < 0)
            {
                break;
            }

            if (rows.Count == PageSize || bytes > KeyValuePage.MaxBytes)
            {
                ItemRows.Write(context, rows, hasRevisions: true);
                (rows, bytes) = ([], 0);
                if (OutputPipe.IsClosed)
                {
                    return;
                }
            }

            if (levels.Add(at.Source!.Level))
            {
                context.ReportLevel(consistency, at.Source.Level);
            }

            rows.Add(new(at.Current, at.Source, at.Partition));
            bytes += at.Current.Value.Length;
        }

        ItemRows.Write(context, rows, hasRevisions: true);
        if (remaining < 0)
        {
            await Console.Error.WriteLineAsync(MoreKeys);
        }
    }
}
