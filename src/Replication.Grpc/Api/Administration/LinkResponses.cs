using Replication.Geo;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Converts the state of links and the results of their operations to messages.</summary>
internal static class LinkResponses
{
    public static LinkRole RoleOf(GeoRole? role) => role switch
    {
        GeoRole.Primary => LinkRole.Primary,
        GeoRole.Standby => LinkRole.Standby,
        GeoRole.Draining => LinkRole.Draining,
        GeoRole.Fenced => LinkRole.Fenced,
        _ => LinkRole.Unspecified,
    };

    public static LinkReport Of(LinkStatus link)
    {
        LinkReport report = new()
        {
            Name = link.Name,
            PeerClusterId = link.Peer.ClusterId.ToString(),
            PeerEndpoints = { link.Peer.Endpoints.Select(endpoint => endpoint.GetLeftPart(UriPartial.Authority)) },
            PeerRole = RoleOf(link.PeerRole),
            IsPaused = link.IsPaused,
            Error = link.Error ?? "",
            IsWhole = link.Prefix.IsEmpty,
            IsManaged = link.IsManaged,
        };
        if (link.Lag is { } lag)
        {
            report.Lag = lag;
        }

        if (link.Rpo is { } rpo)
        {
            report.RpoMs = (long)Math.Ceiling(rpo.TotalMilliseconds);
        }

        if (link.SinceContact is { } silence)
        {
            report.SinceContactMs = (long)silence.TotalMilliseconds;
        }

        return report;
    }

    public static LinkStatusResponse Of(GeoStatus status) => new()
    {
        ClusterId = status.ClusterId.ToString(),
        Role = RoleOf(status.Role),
        Epoch = status.Epoch,
        Revision = status.Revision,
        IsSeeding = status.IsSeeding,
        Links = { status.Links.Select(Of) },
        Reports = { status.Reports.Select(Of) },
        MergedPrefixes = { status.ActiveActive?.Rules.Select(Of) ?? [] },
    };

    public static PromotionResponse Of(Promotion promotion)
    {
        PromotionResponse response = new() { Epoch = promotion.Epoch, Cut = promotion.Cut };
        if (promotion.Rpo is { } rpo)
        {
            // Rounding down could claim that nothing was lost.
            response.RpoMs = (long)Math.Ceiling(rpo.TotalMilliseconds);
        }

        return response;
    }

    public static LinkChangeResponse OfChange(DivergenceReport? report = null, string? warning = null) =>
        new() { Report = report is null ? null : Of(report), Warning = warning ?? "" };

    public static LostWrite Of(DivergentChange change) => new()
    {
        Revision = change.Revision,
        Timestamp = change.Timestamp.Value,
        Key = ApiConversions.Wrap(change.Key),
        Value = ApiConversions.Wrap(change.Value),
        IsDelete = change.IsDelete,
        Headers = { change.Headers.ToDictionary() },
        ExpiresAtMs = change.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
        LeaseId = change.LeaseId,
        IsLeased = change.IsLeased,
    };

    public static LinkConflict Of(MergeConflict conflict) => new()
    {
        Id = conflict.Id,
        Key = ApiConversions.Wrap(conflict.Key),
        Winner = Of(conflict.Winner),
        Loser = Of(conflict.Loser),
    };

    private static LinkConflict.Types.Side Of(ConflictingWrite write) => new()
    {
        ClusterId = write.ClusterId.ToString(),
        Timestamp = write.Timestamp.Value,
        Value = ApiConversions.Wrap(write.Value),
        IsDelete = write.IsDelete,
        IsTruncated = write.IsTruncated,
    };

    public static DivergenceSummary Of(DivergenceReport report) => new()
    {
        Id = report.Id,
        Link = report.Link,
        FirstRevision = report.FirstRevision,
        LastRevision = report.LastRevision,
        Changes = report.Changes,
        IsComplete = report.IsComplete,
        HistoryId = report.HistoryId,
    };

    private static MergedPrefix Of(MergeRule rule) => new()
    {
        Prefix = rule.Prefix,
        Type = rule.Type switch
        {
            MergeType.Register => MergedPrefix.Types.Type.Register,
            MergeType.Counter => MergedPrefix.Types.Type.Counter,
            MergeType.Set => MergedPrefix.Types.Type.Set,
            _ => MergedPrefix.Types.Type.Unspecified,
        },
    };
}
