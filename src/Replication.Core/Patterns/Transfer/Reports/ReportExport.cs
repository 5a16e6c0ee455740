using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Replication.Geo;

namespace Replication.Patterns.Transfer;

/// <summary>Writes a divergence report as JSON Lines.</summary>
/// <remarks>Every line is one change, as in release 0.4. What an import needs is in further properties.</remarks>
internal static class ReportExport
{
    public static string TypeOf(in DivergentChange change) =>
        change.IsDelete ? "delete" : change.Key.IsEmpty ? "append" : "put";

    public static JsonObject ToJson(long reportId, in DivergentChange change)
    {
        JsonObject json = new()
        {
            { "report", reportId },
            { "revision", change.Revision },
            { "timestamp", Text(change.Timestamp.Value) },
            { "type", TypeOf(change) },
            Bytes("key", change.Key.Span),
            Bytes("value", change.Value.Span),
        };
        foreach ((string name, string value) in change.Headers)
        {
            (json["headers"] ??= new JsonObject())[name] = value;
        }

        if (change.ExpiresAt is { } expiresAt)
        {
            json["expiresAt"] = expiresAt.UtcDateTime;
        }

        if (change.LeaseId != 0)
        {
            (json["lease"], json["leased"]) = (Text(change.LeaseId), change.IsLeased);
        }

        return json;
    }

    /// <summary>Writes the lines of one report, and returns their number.</summary>
    /// <param name="output">Receives the lines.</param>
    /// <param name="report">The report.</param>
    /// <param name="partition">Its partition, if the export is of a whole partitioned store or log.</param>
    /// <param name="revision">The current revision of the group that has the report.</param>
    /// <param name="changes">The changes of the report.</param>
    /// <param name="name">Its store or log, by which the import of a folder finds the target.</param>
    public static async Task<long> WriteAsync(
        Stream output, DivergenceReport report, int? partition, long revision,
        IAsyncEnumerable<DivergentChange> changes, string? name = null)
    {
        ReportSummary summary =
            new(report.FirstRevision - 1, report.Changes, report.IsComplete, report.HistoryId, revision);
        ReportChecksum checksum = new(report.Id, partition, summary);
        long count = 0;
        await foreach (DivergentChange change in changes.ConfigureAwait(false))
        {
            JsonObject json = ToJson(report.Id, change);
            if (partition is int index)
            {
                json.Insert(0, "partition", index);
            }

            if (count++ == 0)
            {
                json["summary"] = new JsonObject
                {
                    ["format"] = ReportSummary.Format,
                    ["cut"] = summary.Cut,
                    ["changes"] = summary.Changes,
                    ["complete"] = summary.IsComplete,
                    ["historyId"] = Text(summary.HistoryId),
                    ["exportedAtRevision"] = summary.ExportedAt,
                };
                if (name is not null)
                {
                    json["summary"]!["name"] = name;
                }
            }

            json["checksum"] = checksum.Add(change);
            await output.WriteAsync(Encoding.UTF8.GetBytes(json.ToJsonString() + "\n")).ConfigureAwait(false);
        }

        return count;
    }

    // Many JSON readers round numbers above 2^53.
    private static string Text(long number) => number.ToString(CultureInfo.InvariantCulture);

    private static KeyValuePair<string, JsonNode?> Bytes(string name, ReadOnlySpan<byte> data) => Utf8.IsValid(data)
        ? new(name, Encoding.UTF8.GetString(data))
        : new(name + "Base64", Convert.ToBase64String(data));
}
