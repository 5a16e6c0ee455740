using System.Globalization;
using System.Text.Json.Nodes;
using Replication.Geo;
using Replication.Patterns.Transfer;

namespace Replication.Cli.Output;

/// <summary>Formats the status of links and divergence reports.</summary>
internal static class LinkText
{
    /// <summary>Rounds up, so that an RPO is never understated.</summary>
    public static long? Milliseconds(TimeSpan? time) =>
        time is { } known ? (long)Math.Ceiling(known.TotalMilliseconds) : null;

    public static string Duration(TimeSpan? time) =>
        (Milliseconds(time) / 1000m)?.ToString("0.###'s'", CultureInfo.InvariantCulture) ?? "unknown";

    public static string Summary(string group, GeoStatus status) =>
        $"'{group}' in cluster {status.ClusterId}: {NameOf(status.Role)}, link epoch {status.Epoch}, revision "
        + $"{status.Revision}{(status.IsSeeding ? ", copying a snapshot" : "")}.";

    public static string Summary(DivergenceReport report) =>
        $"Divergence report {report.Id} of link '{report.Link}' has {report.Changes} lost "
        + $"{(report.Changes == 1 ? "change" : "changes")} from revisions {report.FirstRevision} to "
        + $"{report.LastRevision}."
        + (report.IsComplete ? "" : " It is incomplete: the history was compacted, so it has only the final state.");

    public static void WriteDetails(GeoStatus status)
    {
        if (status.ActiveActive is { } merging)
        {
            Console.WriteLine(DataText.Printable(
                $"Active-active link '{merging.Name}' merges {string.Join(", ", merging.Rules)}. Conflicts: "
                + $"{merging.Conflicts}. Tombstones: {merging.Tombstones}."));
            foreach (LinkStatus link in status.Links)
            {
                Console.WriteLine(DataText.Printable($"{link.Peer} is cluster {link.Peer.ClusterId}."));
            }
        }

        if (status.Links.Count == 0)
        {
            Console.WriteLine(status.ActiveActive is null
                ? "It has no links. Select another group with --store or --log." : "It has no peers.");
        }
        else
        {
            Terminal.WriteTable(
                ["Link", "Peer", "Peer role", "State", "Lag", "RPO", "Last contact", "Prefix", "Arbiter"],
                status.Links.Select(Row));
        }

        foreach (string line in status.Links.Where(link => link.Error is not null)
            .Select(link => $"Link '{link.Name}': {link.Error}").Concat(status.Reports.Select(Summary)))
        {
            Console.WriteLine(DataText.Printable(line));
        }
    }

    /// <summary>Writes a row for each link of each partition, and then their errors and reports.</summary>
    public static void WritePartitions(IReadOnlyList<PartitionLinkResult> partitions)
    {
        Terminal.WriteTable(
            ["Partition", "Role", "Epoch", "Revision", "Link", "Peer role", "State", "Lag", "RPO"],
            partitions.SelectMany(part => (part.Status?.Links ?? []).DefaultIfEmpty(), PartitionRow));
        IEnumerable<string> peers = partitions.SelectMany(part => part.Status?.Links ?? []).Select(link =>
            $"Link '{link.Name}' leads to {link.Peer}"
            + (link.Prefix.IsEmpty ? "." : $" and copies the prefix {DataText.Escape(link.Prefix.Span)}."));
        IEnumerable<string> notes = partitions.SelectMany(
            part => part.Status is not { } status
                ? [part.Error!.Message]
                : status.Links.Where(link => link.Error is not null)
                    .Select(link => $"Link '{link.Name}': {link.Error}").Concat(status.Reports.Select(Summary)),
            (part, note) => $"Partition {part.Partition}: {note}");
        foreach (string line in peers.Distinct().Concat(notes))
        {
            Console.WriteLine(DataText.Printable(line));
        }
    }

    public static string Summary(string store, IReadOnlyList<PartitionLinkResult> partitions)
    {
        var roles = partitions.CountBy(part => NameOf(part.Status?.Role) ?? "unavailable");
        return $"Partitions of '{store}' in this cluster: "
            + $"{string.Join(", ", roles.Select(role => $"{role.Value} {role.Key}"))}.";
    }

    /// <summary>Formats a change in four columns, and a fifth if the key expires.</summary>
    public static string Row(DivergentChange change) => string.Join(
        '\t', $"{change.Revision}", ReportExport.TypeOf(change), DataText.Escape(change.Key.Span),
        DataText.Escape(change.Value.Span)) + change switch
        {
            { ExpiresAt: { } end } => $"\texpires {end.UtcDateTime:yyyy-MM-dd'T'HH:mm:ss.fff'Z'}",
            { IsLeased: true } => $"\tlease {change.LeaseId}",
            _ => "",
        };

    public static JsonObject ToJson(string group, GeoStatus status) => new()
    {
        ["group"] = group,
        ["cluster"] = status.ClusterId,
        ["role"] = NameOf(status.Role),
        ["epoch"] = status.Epoch,
        ["revision"] = status.Revision,
        ["seeding"] = status.IsSeeding,
        ["links"] = new JsonArray([.. status.Links.Select(link => ToJson(link))]),
        ["reports"] = new JsonArray([.. status.Reports.Select(report => ToJson(report))]),
        ["activeActive"] = status.ActiveActive is not { } merging ? null : new JsonObject
        {
            ["name"] = merging.Name,
            ["rules"] = new JsonArray([.. merging.Rules.Select(rule => JsonValue.Create($"{rule}"))]),
            ["conflicts"] = merging.Conflicts,
            ["tombstones"] = merging.Tombstones,
        },
    };

    public static JsonObject ToJson(DivergenceReport report) => new()
    {
        ["id"] = report.Id,
        ["link"] = report.Link,
        ["firstRevision"] = report.FirstRevision,
        ["lastRevision"] = report.LastRevision,
        ["changes"] = report.Changes,
        ["complete"] = report.IsComplete,
        ["historyId"] = $"{report.HistoryId}",
    };

    private static JsonObject ToJson(LinkStatus link) => new()
    {
        { "name", link.Name },
        { "peer", $"{link.Peer}" },
        { "peerCluster", link.Peer.ClusterId },
        { "peerRole", NameOf(link.PeerRole) },
        DataText.Property("prefix", link.Prefix.Span),
        { "arbiter", link.Arbiter?.Cluster.ToString() },
        { "maxLagMs", Milliseconds(link.Arbiter?.LagLimit) },
        { "paused", link.IsPaused },
        { "lag", link.Lag },
        { "rpoMs", Milliseconds(link.Rpo) },
        { "sinceContactMs", Milliseconds(link.SinceContact) },
        { "error", link.Error },
    };

    private static string[] Row(LinkStatus link) =>
    [
        link.Name,
        $"{link.Peer}",
        NameOf(link.PeerRole) ?? "unknown",
        StateOf(link),
        link.Lag is { } lag ? $"{lag}" : "unknown",
        Duration(link.Rpo),
        Duration(link.SinceContact),
        link.Prefix.IsEmpty ? "-" : DataText.Escape(link.Prefix.Span),
        link.Arbiter?.Cluster.ToString() ?? "-",
    ];

    private static string[] PartitionRow(PartitionLinkResult part, LinkStatus? link) =>
    [
        $"{part.Partition}",
        NameOf(part.Status?.Role) ?? "unavailable",
        part.Status is null ? "-" : $"{part.Status.Epoch}",
        part.Status switch { null => "-", { IsSeeding: true } => "copying", var status => $"{status.Revision}" },
        link?.Name ?? "-",
        .. link is null ? ["-", "-", "-", "-"] : Row(link)[2..6],
    ];

    // A hub does not dial its edges, so an absent one causes no error there.
    private static string StateOf(LinkStatus link) => link switch
    {
        { IsPaused: true } => "paused",
        { Error: not null } => "failing",
        { SinceContact: null } => "waiting",
        { SinceContact.TotalSeconds: > 10 } => "silent",
        _ => "ok",
    };

    public static string? NameOf(GeoRole? role) => role?.ToString().ToLowerInvariant();
}
