using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Geo;
using Replication.Parsing;
using Replication.Storage.Files;
using Replication.Transfer;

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
        Found[] reports =
        [
            .. links.RequireAll(await links.GetStatusAsync()).SelectMany(
                part => part.Status!.Reports,
                (part, report) => new Found(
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

        Found[] found = Array.ConvertAll(reports, report => new Found(links, report, null, status.Revision));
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
                : OutputPipe.WhileOpenAsync(stop => PrintAsync(context, links, reports[0], stop)));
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

    private static async Task ExportAsync(ClientContext context, Found[] reports, string file)
    {
        long count = await Terminal.WithProgressAsync("Exporting", WriteAsync(reports, file));
        context.Print($"Changes exported to {file}: {count}.", new JsonObject { ["file"] = file, ["changes"] = count });
    }

    private static async Task ListAsync(ClientContext context, Found[] reports)
    {
        Array.ForEach(reports, found => context.Print(
            (found.Partition is int index ? $"Partition {index}: " : "") + LinkText.Summary(found.Report),
            found.Label(LinkText.ToJson(found.Report))));
        if (reports.Length == 0)
        {
            await Console.Error.WriteLineAsync("This cluster has no divergence reports. A failback creates them.");
        }
    }

    private static async Task PrintAsync(
        ClientContext context, GroupLinks links, DivergenceReport report, CancellationToken stop)
    {
        await foreach (DivergentChange change in Read(links, report, stop))
        {
            context.Print(LinkText.Row(change), ReportExport.ToJson(report.Id, change));
        }
    }

    private static IAsyncEnumerable<DivergentChange> Read(
        GroupLinks links, DivergenceReport report, CancellationToken stop)
    {
        if (!report.IsComplete)
        {
            Console.Error.WriteLine(LinkText.Summary(report));
        }

        return links.ReadDivergenceAsync(report.Id, stop);
    }

    // The file gets its name only when it is whole and flushed, because the report may be deleted next.
    private static async Task<long> WriteAsync(Found[] reports, string file)
    {
        string partial = Path.GetFullPath(Path.Combine(file, "..", $"divergence-{Guid.NewGuid():N}.partial"));
        long count = 0;
        try
        {
            await using (FileStream output = Path.Exists(file)
                ? throw new IOException("It already exists. Choose another name.")
                : PrivateFiles.Create(partial))
            {
                foreach (Found found in reports)
                {
                    count += await ReportExport.WriteAsync(
                        output, found.Report, found.Partition, found.Revision,
                        Read(found.Links, found.Report, CancellationToken.None));
                }
            }

            PhysicalFileSystem folder = new(Path.GetDirectoryName(partial)!);
            using (IFile written = folder.Open(Path.GetFileName(partial), FileOpenMode.Existing))
            {
                written.Sync();
            }

            File.Move(partial, file);
            folder.SyncDirectory("");
            return count;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadSetting, $"--export {file} cannot be written: {e.Message}", e);
        }
        finally
        {
            if (File.Exists(partial))
            {
                File.Delete(partial);
            }
        }
    }

    private sealed record Found(GroupLinks Links, DivergenceReport Report, int? Partition, long Revision)
    {
        public JsonObject Label(JsonObject json)
        {
            if (Partition is int index)
            {
                json.Insert(0, "partition", index);
            }

            return json;
        }
    }
}
