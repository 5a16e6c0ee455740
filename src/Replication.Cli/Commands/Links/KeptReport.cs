using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Geo;

namespace Replication.Cli.Commands;

/// <summary>A divergence report, and the group that keeps it.</summary>
/// <param name="Links">The group.</param>
/// <param name="Report">The report.</param>
/// <param name="Partition">Its partition, if the command is for a whole partitioned store or log.</param>
/// <param name="Revision">The group's current revision.</param>
internal sealed record KeptReport(GroupLinks Links, DivergenceReport Report, int? Partition, long Revision)
{
    /// <summary>Lists the changes, after a warning if the report is incomplete.</summary>
    public IAsyncEnumerable<DivergentChange> ReadAsync(CancellationToken stop)
    {
        if (!Report.IsComplete)
        {
            Console.Error.WriteLine(LinkText.Summary(Report));
        }

        return Links.ReadDivergenceAsync(Report.Id, stop);
    }

    public JsonObject ToJson()
    {
        JsonObject json = LinkText.ToJson(Report);
        if (Partition is int index)
        {
            json.Insert(0, "partition", index);
        }

        return json;
    }
}
