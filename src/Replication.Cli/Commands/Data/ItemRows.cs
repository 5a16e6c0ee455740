using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;

namespace Replication.Cli.Commands;

/// <summary>An item with the page and the partition that it came from.</summary>
internal readonly record struct ItemRow(KeyValueItem Item, KeyValuePage Source, int? Partition)
{
    /// <summary>Gets what continues the listing after this item; null if the command has no cursors.</summary>
    public string? Cursor { get; init; }
}

/// <summary>Prints the items of a scan or a lookup: as a table in a terminal, and otherwise one on each line.</summary>
internal static class ItemRows
{
    private const int MaxCellBytes = 256;

    public static Option<bool> KeysOnly { get; } = CommandLine.Flag("--keys-only", "leave out the values");

    public static void Write(ClientContext context, IEnumerable<ItemRow> rows, bool hasRevisions)
    {
        bool keysOnly = context.Arguments.GetValue(KeysOnly);
        if (!context.IsJson && !keysOnly && !Console.IsOutputRedirected)
        {
            IEnumerable<KeyValueItem> items = rows.Select(row => row.Item);
            Terminal.WriteTable(["Key", "Value", hasRevisions ? "Revision" : "Version"], items.Select(item => new[]
            {
                DataText.Escape(item.Key.Span), Shorten(item.Value.Span),
                $"{(hasRevisions ? item.ModRevision : item.Version.Value)}",
            }));
            return;
        }

        foreach (ItemRow row in rows)
        {
            Console.WriteLine(context.IsJson ? JsonOf(row).ToJsonLine() : DataText.Row(row.Item, keysOnly));
        }

        JsonObject JsonOf(ItemRow row)
        {
            JsonObject json = WithSource(ResultJson.Of(row.Item, keysOnly, hasRevisions), row.Source, context);
            if (row.Cursor is not null)
            {
                json["cursor"] = row.Cursor;
            }

            return json.In(row.Partition);
        }
    }

    public static JsonObject WithSource(JsonObject json, KeyValuePage page, ClientContext context) =>
        json.ServedBy(page.Node, page.Level, page.Staleness).At(page.Position, context.Session);

    private static string Shorten(ReadOnlySpan<byte> value) => value.Length <= MaxCellBytes
        ? DataText.Escape(value)
        : $"{DataText.Escape(value[..MaxCellBytes])}... ({value.Length:N0} bytes)";
}
