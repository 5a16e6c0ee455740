using Replication;
using Replication.Geo;

namespace Recipes;

public static class GeoRecipes
{
    public static async Task UpdateAsync(GroupLinks standbyLinks)
    {
        // snippet: update
        await standbyLinks.UpdateAsync(new LinkUpdate("dr") { Source = new([new("https://east-4:7001")]) });
        // end
    }

    public static async Task SwitchPartitionsAsync(ReplicationClient standby, TextWriter output)
    {
        // snippet: partitions
        PartitionedLinks links = await standby.OpenPartitionedLinksAsync("orders");
        try
        {
            await links.SwitchoverAsync("dr");
        }
        catch (PartitionedLinkException partial)
        {
            foreach (PartitionLinkResult result in partial.Results)
            {
                output.WriteLine($"{result.Partition}: {result.Error?.Message ?? "done"}");
            }
        }
        // end
    }

    public static async Task FailBackAsync(GroupLinks oldPrimary, TextWriter output)
    {
        // snippet: failback
        if (await oldPrimary.FailbackAsync("dr") is { } report)
        {
            await foreach (DivergentChange lost in oldPrimary.ReadDivergenceAsync(report.Id))
            {
                output.WriteLine($"{lost.Revision}: {System.Text.Encoding.UTF8.GetString(lost.Key.Span)}");
            }
        }
        // end
    }
}
