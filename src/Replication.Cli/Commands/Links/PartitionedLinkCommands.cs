using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;
using Results = System.Collections.Generic.IReadOnlyList<Replication.Geo.PartitionLinkResult>;

namespace Replication.Cli.Commands;

/// <summary>The link commands for a partitioned store or log. They print every partition's result, and fail if any
/// partition did.</summary>
internal static class PartitionedLinkCommands
{
    public static async Task StatusAsync(ClientContext context, PartitionedLinks links)
    {
        Results results = await links.GetStatusAsync();
        if (context.IsJson)
        {
            foreach (PartitionLinkResult result in results)
            {
                JsonObject json = result.Status is { } status
                    ? LinkText.ToJson(links.Name, status)
                    : new() { ["group"] = links.Name, ["error"] = result.Error!.Message };
                json.Insert(1, "partition", result.Partition);
                Console.WriteLine(json.ToJsonLine());
            }
        }
        else
        {
            Console.WriteLine(LinkText.Summary(links.Name, results));
            LinkText.WritePartitions(results);
        }

        links.RequireAll(results);
    }

    public static async Task SwitchoverAsync(ClientContext context, PartitionedLinks links)
    {
        Results before = await links.GetStatusAsync();
        await ReportAsync(context, links.SwitchoverAsync(LinkCommands.NameOf(context)), "primary", before);
    }

    public static async Task FailoverAsync(ClientContext context, PartitionedLinks links)
    {
        Results before = await ConfirmAsync(
            context, links,
            "A failover makes this cluster the primary of every partition. Writes that it has not received are lost, "
            + "from a different moment in each partition; a later failback lists them. The other cluster accepts "
            + $"writes until it hears from this one. {EpochOption.WarningFor(context.Arguments)}If both clusters are "
            + "reachable, use 'link switchover', which loses nothing.");
        string name = LinkCommands.NameOf(context);
        Task<Results> work = context.Arguments.GetValue(EpochOption.Option) is int epoch
            ? links.FailoverInEpochAsync(name, epoch)
            : links.FailoverAsync(name);
        await ReportAsync(context, work, "primary", before);
    }

    public static async Task FailbackAsync(ClientContext context, PartitionedLinks links)
    {
        Results before = await ConfirmAsync(
            context, links,
            "A failback replaces this cluster's data with that of the new primary. Writes that only this cluster has "
            + "are saved in a divergence report for each partition, and then removed.");
        await ReportAsync(context, links.FailbackAsync(LinkCommands.NameOf(context)), "standby", before);
    }

    public static async Task DeleteAsync(ClientContext context, PartitionedLinks links)
    {
        if (context.Arguments.GetValue(MergeCommands.Peer) is not null)
        {
            throw new ArgumentException(
                $"--peer-cluster is for active-active links, which '{links.Name}' cannot have.");
        }

        await ConfirmAsync(
            context, links,
            "Deleting the link stops copying. Standby partitions become independent and writable, and a new standby "
            + "must copy everything again. To change addresses or the primary, use 'link update' instead.");
        await ReportAsync(context, links.DeleteAsync(LinkCommands.NameOf(context)), "deleted");
    }

    /// <param name="context">The command.</param>
    /// <param name="work">The operation.</param>
    /// <param name="outcome">What a success is called.</param>
    /// <param name="before">The status before a change of roles; otherwise null.</param>
    public static async Task ReportAsync(
        ClientContext context, Task<Results> work, string outcome, Results? before = null)
    {
        try
        {
            PrintAll(await LinkCommands.WaitAsync(context, $"Link '{LinkCommands.NameOf(context)}'", work));
        }
        catch (PartitionedLinkException e)
        {
            PrintAll(e.Results);
            throw;
        }

        void PrintAll(Results results)
        {
            foreach (PartitionLinkResult result in results)
            {
                Print(context, result, outcome, before is null ? null : HasChanged(before[result.Partition], result));
            }

            BackupCommands.Warn(results.Select(result => result.Warning).OfType<string>());
        }
    }

    private static bool HasChanged(PartitionLinkResult before, PartitionLinkResult result) =>
        before.Status is not { } status || (result.Promotion is { } promotion
            ? status.Role != GeoRole.Primary || status.Epoch != promotion.Epoch
            : status.Role != GeoRole.Standby || (result.Report is { } report && !status.Reports.Contains(report)));

    private static void Print(ClientContext context, PartitionLinkResult result, string outcome, bool? isChanged)
    {
        JsonObject json =
            new() { ["link"] = LinkCommands.NameOf(context), ["partition"] = result.Partition, ["outcome"] = outcome };
        string text = isChanged == false ? $"already {outcome}." : $"{outcome}.";
        if (result.Error is { Message: var error })
        {
            (json["outcome"], json["error"], text) = ("failed", error, $"failed. {error}");
        }
        else if (isChanged is not null)
        {
            json["changed"] = isChanged;
        }

        if (result.Promotion is var (epoch, cut, rpo))
        {
            (json["epoch"], json["cut"], json["rpoMs"]) = (epoch, cut, LinkText.Milliseconds(rpo));
            text += $" Link epoch {epoch}, after revision {cut}."
                + (isChanged == true ? $" RPO: {LinkText.Duration(rpo)}." : "");
        }

        if (result.Report is { } report)
        {
            json["report"] = LinkText.ToJson(report);
            text += " " + LinkText.Summary(report);
        }

        context.Print(DataText.Printable($"Partition {result.Partition}: {text}"), json);
    }

    // A partition that is down must not keep the others from failing over.
    private static async Task<Results> ConfirmAsync(ClientContext context, PartitionedLinks links, string effect)
    {
        string name = LinkCommands.NameOf(context);
        Results all = await links.GetStatusAsync();
        LinkStatus[] ends = [.. all.SelectMany(part => part.Status?.Links ?? []).Where(link => link.Name == name)];
        if (ends.Length == 0)
        {
            links.RequireAll(all);
            throw new LinkException(
                LinkError.NotFound,
                $"'{links.Name}' has no link '{name}' in this cluster. 'link status' lists its links.");
        }

        TimeSpan? worst = ends.Count(link => link.Rpo is not null) == all.Count ? ends.Max(link => link.Rpo) : null;
        Confirmation.Require(
            context.Arguments,
            $"{LinkText.Summary(links.Name, all)} Highest RPO: {LinkText.Duration(worst)}. {effect}");
        return all;
    }
}
