using Replication.Geo;
using Replication.Primitives;

namespace Replication.Cli.Output;

/// <summary>Formats the status of a standby cluster for people.</summary>
internal static class StandbyText
{
    private const int MaxRows = 20;

    public static bool LacksCopy(GroupCopy group) => group.State is not (CopyState.Copied or CopyState.Excluded);

    public static string NameOf(CopyState state) => state.ToString().ToLowerInvariant();

    public static string NameOf(GroupKind kind) => kind switch
    {
        GroupKind.KeyValueStore => "store",
        GroupKind.ReplicatedLog => "log",
        _ => "machine",
    };

    /// <summary>Tells whether the other cluster was last seen as a primary that has been replaced since.</summary>
    public static bool IsPeerStale(StandbyStatus status) =>
        status.PeerRole is GeoRole.Primary or GeoRole.Draining && status.PeerEpoch < status.Epoch;

    public static string PeerOf(StandbyStatus status) =>
        status.PeerName is { } name ? $"{name} ({status.Peer})" : $"{status.Peer}";

    public static string Summary(StandbyStatus status) => status.Peer is null
        ? $"Cluster {status.Name ?? $"{status.ClusterId}"} has neither a standby nor a primary"
            + (status.AcceptsWrites ? "." : " yet, and accepts no writes.")
        : $"Cluster {status.Name ?? $"{status.ClusterId}"}: {LinkText.NameOf(status.Role)}"
            + (status.IsFollower ? " that cannot take over" : "") + (status.IsFailingBack ? ", failing back" : "")
            + (status is { Role: GeoRole.Primary, AcceptsWrites: false } ? " that accepts no writes now" : "")
            + $", epoch {status.Epoch}. Worst RPO: {LinkText.Duration(status.Rpo)}.";

    /// <summary>Names every group without a copy and why, and whatever else needs attention.</summary>
    public static IEnumerable<string> Findings(StandbyStatus status) =>
    [
        .. GroupNames.ByReason(
            from copy in status.Groups
            where LacksCopy(copy) || (copy.State == CopyState.Copied && copy.Problem is not null)
            select (LabelOf(copy, status.Role), copy.Name, copy.Problem ?? "")),
        .. status.UnprotectedOutboxes.GroupBy(
            outbox => PartitionName.StoreOf(outbox.Log), outbox => outbox.Store,
            (log, stores) => $"Unprotected outbox: a failover can separate the writes of {GroupNames.Join(stores)} "
                + $"from their events in {log}."),
        .. status.Problems,
    ];

    /// <param name="status">The status.</param>
    /// <param name="listsAll">Whether each group gets a row. Otherwise a store's partitions share one, and a large
    /// cluster shows only the rows that are worst off.</param>
    public static void Write(StandbyStatus status, bool listsAll)
    {
        WriteLines(Header(status));
        var rows = status.Groups.GroupBy(group => listsAll ? group.Name : PartitionName.StoreOf(group.Name)).ToArray();
        var shown = rows.OrderByDescending(row => row.Any(LacksCopy))
            .ThenByDescending(row => row.Any(group => group is { State: CopyState.Copied, Problem: not null }))
            .ThenByDescending(row => row.Max(group => (long?)group.Rpo?.TotalSeconds))
            .ThenByDescending(row => row.Count())
            .Take(listsAll ? rows.Length : MaxRows).ToHashSet();
        if (rows.Length > 0)
        {
            Terminal.WriteTable(
                ["Name", "Kind", "Groups", "State", "Lag", "RPO"], rows.Where(shown.Contains).Select(Row));
        }

        if (shown.Count < rows.Length)
        {
            Console.WriteLine($"These are the {shown.Count} of {rows.Length} that are worst off. --all lists each.");
        }

        WriteLines(Findings(status));
        string[] excluded =
            [.. status.Groups.Where(group => group.State == CopyState.Excluded).Select(group => group.Name)];
        string[] withReports = [.. status.Groups.Where(group => group.Reports.Count > 0).Select(group => group.Name)];
        string[] absent = [.. status.Excluded.Except(excluded.Select(PartitionName.StoreOf))];
        WriteLines(excluded.Length == 0 ? [] : [$"Excluded: {GroupNames.Join(excluded)}."]);
        WriteLines(absent.Length == 0 ? [] : [$"Excluded, but no store has the name: {GroupNames.Join(absent)}."]);
        WriteLines(withReports.Length == 0
            ? []
            : [$"Divergence reports: {GroupNames.Join(withReports)}. 'link divergence' prints and deletes them."]);
        WriteKeptCopies(status.KeptCopies, listsAll ? int.MaxValue : MaxRows);
    }

    private static void WriteKeptCopies(IReadOnlyList<KeptCopy> copies, int maxRows)
    {
        if (copies.Count == 0)
        {
            return;
        }

        Console.WriteLine(
            $"Kept copies of deleted stores and logs: {copies.Count}. 'standby restore COPY NAME' opens one, and "
            + $"'store delete COPY' frees it.{(copies.Count > maxRows ? " --all also lists the older ones." : "")}");
        Terminal.WriteTable(
            ["Kept copy", "Kind", "Deleted", "Kept until"],
            copies.OrderByDescending(copy => copy.DeletedAt).Take(maxRows).Select(copy => (string[])
            [
                copy.Name, NameOf(copy.Kind), $"{copy.DeletedAt:u}",
                copy.KeptUntil is { } until ? $"{until:u}" : "you delete it; it has divergence reports",
            ]));
    }

    public static IEnumerable<string> Header(StandbyStatus status)
    {
        yield return Summary(status);
        if (status.Peer is not null)
        {
            yield return $"Other cluster: {PeerOf(status)}, " + (status.SinceContact is null
                ? "no contact yet."
                : $"{LinkText.NameOf(status.PeerRole) ?? "without a role"} at the last contact, "
                    + $"{LinkText.Duration(status.SinceContact)} ago.{Precedence(status)}");
            yield return status.Arbiter is not { } arbiter
                ? "Arbiter: none. A failover needs a command."
                : $"Arbiter: {arbiter.Cluster}, store '{arbiter.Store}', lease "
                    + LinkText.Duration(arbiter.LeaseDuration)
                    + (arbiter.LagLimit is { } limit ? $", maximum lag {LinkText.Duration(limit)}" : ", any lag")
                    + ". Automatic failover is "
                    + (status.FailsOverAutomatically ? "on." : $"off. {status.FailoverObstacle}".TrimEnd());
        }

        yield return $"Groups: {(status.Groups.Count == 0 ? "none" : Counts(status.Groups))}.";
    }

    private static string Precedence(StandbyStatus status) => status switch
    {
        _ when IsPeerStale(status) => $" That is stale: it was replaced after epoch {status.PeerEpoch}.",
        { Role: GeoRole.Primary, PeerRole: GeoRole.Primary } when status.PeerEpoch == status.Epoch =>
            " Both were promoted to the same epoch, so neither has replaced the other.",
        _ => "",
    };

    private static string[] Row(IGrouping<string, GroupCopy> row)
    {
        GroupCopy[] copied = [.. row.Where(group => group.State == CopyState.Copied)];

        // A partition without a copy lacks writes of any age.
        bool isPartial = row.Any(LacksCopy);
        return
        [
            row.Key,
            NameOf(row.First().Kind),
            $"{row.Count()}",
            row.All(group => group.State == row.First().State) ? NameOf(row.First().State) : Counts(row),
            copied is [] ? "-" : isPartial || copied.Any(g => g.Lag is null) ? "unknown" : $"{copied.Sum(g => g.Lag)}",
            copied is [] ? "-"
                : LinkText.Duration(isPartial || copied.Any(g => g.Rpo is null) ? null : copied.Max(g => g.Rpo)),
        ];
    }

    private static string Counts(IEnumerable<GroupCopy> groups) => string.Join(
        ", ", groups.CountBy(group => group.State).OrderBy(n => n.Key).Select(n => $"{n.Value} {NameOf(n.Key)}"));

    private static string LabelOf(GroupCopy copy, GeoRole? role) => copy.State switch
    {
        CopyState.Copied => "Held up",
        CopyState.Copying => "No complete copy yet",
        CopyState.Unprotected when role == GeoRole.Standby && copy.Revision > 0 => "Has data, but is not being copied",
        CopyState.Unprotected => "No copy",
        _ => "No known copy",
    };

    private static void WriteLines(IEnumerable<string> lines)
    {
        foreach (string line in lines)
        {
            Console.WriteLine(DataText.Printable(line));
        }
    }
}
