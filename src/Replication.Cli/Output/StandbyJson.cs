using System.Text.Json.Nodes;
using Replication.Geo;
using static Replication.Cli.Output.LinkText;

namespace Replication.Cli.Output;

/// <summary>Formats the status of a standby cluster for <c>--json</c>.</summary>
internal static class StandbyJson
{
    public static JsonObject Of(StandbyStatus status) => new()
    {
        ["cluster"] = status.ClusterId,
        ["name"] = status.Name,
        ["role"] = NameOf(status.Role),
        ["epoch"] = status.Epoch,
        ["acceptsWrites"] = status.AcceptsWrites,
        ["follower"] = status.IsFollower,
        ["failingBack"] = status.IsFailingBack,
        ["rpoMs"] = Milliseconds(status.Rpo),
        ["peer"] = status.Peer?.ToString(),
        ["peerCluster"] = status.Peer?.ClusterId,
        ["peerName"] = status.PeerName,
        ["peerRole"] = NameOf(status.PeerRole),
        ["peerEpoch"] = status.PeerEpoch,
        ["peerStale"] = StandbyText.IsPeerStale(status),
        ["sinceContactMs"] = Milliseconds(status.SinceContact),
        ["arbiter"] = status.Arbiter is not { } arbiter ? null : new JsonObject
        {
            ["endpoints"] = $"{arbiter.Cluster}",
            ["store"] = arbiter.Store,
            ["leaseMs"] = Milliseconds(arbiter.LeaseDuration),
            ["maxLagMs"] = Milliseconds(arbiter.LagLimit),
        },
        ["automaticFailover"] = status.FailsOverAutomatically,
        ["failoverObstacle"] = status.FailoverObstacle,
        ["excluded"] = status.Excluded.ToJsonArray(),
        ["problems"] = status.Problems.ToJsonArray(),
        ["unprotectedOutboxes"] = OutboxesOf(status),
        ["groups"] = new JsonArray([.. status.Groups.Select(Of)]),
        ["keptCopies"] = new JsonArray([.. status.KeptCopies.Select(Of)]),
    };

    /// <summary>Formats what a failover would keep.</summary>
    public static JsonObject Plan(StandbyStatus status) => new()
    {
        ["dryRun"] = true,
        ["role"] = NameOf(status.Role),
        ["rpoMs"] = Milliseconds(status.Rpo),
        ["commonCut"] = false,
        ["withoutCopy"] = new JsonArray([.. status.Groups.Where(StandbyText.LacksCopy).Select(Of)]),
        ["excluded"] = status.Excluded.ToJsonArray(),
        ["problems"] = status.Problems.ToJsonArray(),
        ["unprotectedOutboxes"] = OutboxesOf(status),
    };

    public static JsonObject Of(GroupComparison result) => new()
    {
        ["group"] = result.Group,
        ["outcome"] = result.Differs ? "different" : result.Problem is null ? "equal" : "notCompared",
        ["items"] = result.Items,
        ["problem"] = result.Problem,
    };

    public static JsonObject Of(GroupDivergence divergence)
    {
        JsonObject json = ToJson(divergence.Report);
        json.Insert(0, "group", divergence.Group);
        return json;
    }

    private static JsonObject Of(GroupCopy group) => new()
    {
        ["name"] = group.Name,
        ["kind"] = StandbyText.NameOf(group.Kind),
        ["state"] = StandbyText.NameOf(group.State),
        ["revision"] = group.Revision,
        ["lag"] = group.Lag,
        ["rpoMs"] = Milliseconds(group.Rpo),
        ["problem"] = group.Problem,
        ["reports"] = new JsonArray([.. group.Reports.Select(report => ToJson(report))]),
    };

    private static JsonObject Of(KeptCopy copy) => new()
    {
        ["name"] = copy.Name,
        ["store"] = copy.Store,
        ["kind"] = StandbyText.NameOf(copy.Kind),
        ["deletedAt"] = copy.DeletedAt,
        ["keptUntil"] = copy.KeptUntil,
    };

    private static JsonArray OutboxesOf(StandbyStatus status) => new(
        [.. status.UnprotectedOutboxes.Select(pair => new JsonObject { ["store"] = pair.Store, ["log"] = pair.Log })]);
}
