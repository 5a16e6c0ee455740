using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Geo;
using Replication.Parsing;
using Replication.Patterns.Transfer;

namespace Replication.Cli.Commands;

/// <summary>Lists, prints, exports and deletes the reports of writes that a failover lost.</summary>
internal static class DivergenceCommand
{
    private static readonly Argument<long?> Id = CommandLine.Argument<long?>(
        "ID", "the report (default: list or export all)", text => StoreText.Positive(text), isOptional: true);

    private static readonly Option<string> Export = CommandLine.Option(
        "--export", "FILE", "write the changes to a new file, as JSON lines that 'import' accepts",
        SettingText.Path);

    private static readonly Option<bool> Delete = CommandLine.Flag("--delete", "delete the report, after any export");

    public static Command Create() => LinkCommands.Define(
        new("divergence", "Show the writes that this cluster lost in failovers.")
        {
            Id, Export, Delete, Confirmation.Yes,
        },
        ExecuteAsync, ExecutePartitionedAsync);

    private static async Task ExecutePartitionedAsync(ClientContext context, PartitionedLinks links)
    {
        ParseResult parsed = context.Arguments;
        if (parsed.GetValue(Id) is not null || parsed.GetValue(Delete))
        {
            throw new ArgumentException(
                $"Each partition of '{links.Name}' numbers its own reports. Give the report's ID and --partition.");
        }

        // A partition that does not respond must not pass for one that lost nothing.
        KeptReport[] reports =
        [
            .. links.RequireAll(await links.GetStatusAsync()).SelectMany(
                part => part.Status!.Reports,
                (part, report) => new KeptReport(
                    links.Partitions[part.Partition], report, part.Partition, part.Status!.Revision)),
        ];
        await (parsed.GetValue(Export) is { } file ? ExportAsync(context, reports, file) : ListAsync(context, reports));
    }

    private static async Task ExecuteAsync(ClientContext context, GroupLinks links)
    {
        ParseResult parsed = context.Arguments;
        (long? id, string? file) = (parsed.GetValue(Id), parsed.GetValue(Export));
        GeoStatus status = await links.GetStatusAsync();
        DivergenceReport[] reports = [.. status.Reports.Where(r => r.Id == (id ?? r.Id))];
        if (id is not null && reports.Length == 0)
        {
            throw new LinkException(
                LinkError.NotFound, $"This cluster has no divergence report {id}. Ask the cluster that failed back.");
        }

        KeptReport[] found = Array.ConvertAll(reports, report => new KeptReport(links, report, null, status.Revision));
        if (parsed.GetValue(Delete))
        {
            Confirmation.Require(parsed, id is null
                ? throw new ArgumentException("--delete needs the ID of a report.")
                : $"{LinkText.Summary(reports[0])} Deleting it removes the clusters' only copy of these writes.");
        }
        else if (file is null)
        {
            await (id is null
                ? ListAsync(context, found)
                : OutputPipe.WhileOpenAsync(stop => PrintAsync(context, found[0], stop)));
        }

        if (file is not null)
        {
            await ExportAsync(context, found, file);
        }

        if (parsed.GetValue(Delete))
        {
            await links.DeleteDivergenceAsync(reports[0].Id);
            context.Print($"Report {id} deleted.", new JsonObject { ["report"] = id, ["outcome"] = "deleted" });
        }
    }

    private static async Task ExportAsync(ClientContext context, KeptReport[] reports, string file)
    {
        long count = await Terminal.WithProgressAsync(
            "Exporting", ReportFile.WriteAsync(reports, LinkCommands.StoreOf(context), file, Export.Name));
        context.Print($"Changes exported to {file}: {count}.", new JsonObject { ["file"] = file, ["changes"] = count });
    }

    private static async Task ListAsync(ClientContext context, KeptReport[] reports)
    {
        Array.ForEach(reports, found => context.Print(
            (found.Partition is int index ? $"Partition {index}: " : "") + LinkText.Summary(found.Report),
            found.ToJson()));
        if (reports.Length == 0)
        {
            await Console.Error.WriteLineAsync("This cluster has no divergence reports. A failback creates them.");
        }
    }

    private static async Task PrintAsync(ClientContext context, KeptReport kept, CancellationToken stop)
    {
        await foreach (DivergentChange change in kept.ReadAsync(stop))
        {
            context.Print(LinkText.Row(change), ReportExport.ToJson(kept.Report.Id, change));
        }
    }
}
