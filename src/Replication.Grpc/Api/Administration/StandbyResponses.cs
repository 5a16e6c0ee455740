using Replication.Geo;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Converts the state of a standby cluster and the results of its operations to messages.</summary>
internal static class StandbyResponses
{
    public static StandbyStatusResponse Of(StandbyStatus status)
    {
        StandbyStatusResponse response = new()
        {
            ClusterId = status.ClusterId.ToString(),
            Role = LinkResponses.RoleOf(status.Role),
            Epoch = status.Epoch,
            Groups = { status.Groups.Select(Of) },
            Peer = status.Peer is null ? null : Of(status.Peer),
            PeerRole = LinkResponses.RoleOf(status.PeerRole),
            Arbiter = status.Arbiter is null ? null : Of(status.Arbiter),
            FailsOverAutomatically = status.FailsOverAutomatically,
            FailoverObstacle = status.FailoverObstacle ?? "",
            Name = status.Name ?? "",
            PeerName = status.PeerName ?? "",
            IsFollower = status.IsFollower,
            IsFailingBack = status.IsFailingBack,
            AcceptsWrites = status.AcceptsWrites,
            Excluded = { status.Excluded },
            KeptCopies = { status.KeptCopies.Select(Of) },
            Problems = { status.Problems },
            UnprotectedOutboxes = { status.UnprotectedOutboxes.Select(Of) },
        };
        if (status.PeerEpoch is { } epoch)
        {
            response.PeerEpoch = epoch;
        }

        if (status.SinceContact is { } silence)
        {
            response.SinceContactMs = Milliseconds(silence);
        }

        if (status.Rpo is { } rpo)
        {
            response.RpoMs = Milliseconds(rpo);
        }

        return response;
    }

    public static StandbyPromotionResponse Of(ClusterPromotion promotion)
    {
        StandbyPromotionResponse response = new() { Epoch = promotion.Epoch, Unavailable = { promotion.Unavailable } };
        if (promotion.Rpo is { } rpo)
        {
            response.RpoMs = Milliseconds(rpo);
        }

        return response;
    }

    public static StandbyChangeResponse Of(IEnumerable<GroupDivergence> lost) => new() { Lost = { lost.Select(Of) } };

    public static StandbyComparison Of(GroupComparison result) =>
        new() { Group = result.Group, Items = result.Items, Problem = result.Problem ?? "", Differs = result.Differs };

    private static StandbyGroup Of(GroupCopy copy)
    {
        StandbyGroup group = new()
        {
            Name = copy.Name,
            Kind = KindOf(copy.Kind),
            State = (StandbyGroup.Types.State)copy.State,
            Problem = copy.Problem ?? "",
            Reports = { copy.Reports.Select(LinkResponses.Of) },
        };
        if (copy.Revision is { } revision)
        {
            group.Revision = revision;
        }

        if (copy.Lag is { } lag)
        {
            group.Lag = lag;
        }

        if (copy.Rpo is { } rpo)
        {
            group.RpoMs = Milliseconds(rpo);
        }

        return group;
    }

    private static StandbyStatusResponse.Types.KeptCopy Of(KeptCopy copy)
    {
        StandbyStatusResponse.Types.KeptCopy kept = new()
        {
            Name = copy.Name,
            Store = copy.Store,
            Kind = KindOf(copy.Kind),
            DeletedAtUnixMs = copy.DeletedAt.ToUnixTimeMilliseconds(),
        };
        if (copy.KeptUntil is { } until)
        {
            kept.KeptUntilUnixMs = until.ToUnixTimeMilliseconds();
        }

        return kept;
    }

    private static StandbyGroup.Types.Kind KindOf(GroupKind kind) => kind switch
    {
        GroupKind.KeyValueStore => StandbyGroup.Types.Kind.Store,
        GroupKind.ReplicatedLog => StandbyGroup.Types.Kind.Log,
        GroupKind.StateMachine => StandbyGroup.Types.Kind.StateMachine,
        _ => StandbyGroup.Types.Kind.Unspecified,
    };

    private static StandbyChangeResponse.Types.Lost Of(GroupDivergence lost) =>
        new() { Group = lost.Group, Report = LinkResponses.Of(lost.Report) };

    private static StandbyStatusResponse.Types.Outbox Of(UnprotectedOutbox outbox) =>
        new() { Store = outbox.Store, Log = outbox.Log };

    private static ClusterEndpoints Of(ClusterAddress cluster) => new()
    {
        Endpoints = { cluster.Endpoints.Select(endpoint => endpoint.GetLeftPart(UriPartial.Authority)) },
        ClusterId = cluster.ClusterId == Guid.Empty ? "" : cluster.ClusterId.ToString(),
    };

    private static CreateLinkRequest.Types.Arbiter Of(LinkArbiter arbiter) => new()
    {
        Cluster = Of(arbiter.Cluster),
        Store = arbiter.Store,
        LeaseMs = Milliseconds(arbiter.LeaseDuration),
        MaxLagMs = arbiter.LagLimit is null ? -1 : Milliseconds(arbiter.MaxLag ?? TimeSpan.Zero),
    };

    // Rounding down could claim that nothing was lost.
    private static long Milliseconds(TimeSpan time) => (long)Math.Ceiling(time.TotalMilliseconds);
}
