using Replication.Kv.History;

namespace Replication.Geo.State;

/// <summary>The decisions about roles, as pure functions.</summary>
internal static class LinkRules
{
    private const int MaxPredecessors = 8;

    /// <summary>Gets the last revision that two histories share by their epochs, whether or not the second has reached
    /// it yet. A rollback starts no epoch, so this is only an upper bound.</summary>
    public static long CommonRevision(LinkPosition own, HistoryEpoch[] other)
    {
        int shared = own.Epochs.Zip(other).TakeWhile(pair => pair.First.HistoryId == pair.Second.HistoryId).Count();
        return shared == 0 ? 0
            : own.Epochs[shared..].Concat(other[shared..]).Select(epoch => epoch.AfterRevision).Append(
                own.Revision).Min();
    }

    /// <summary>Gets the last revision of a copy that its source is proved to have too. The copy is a prefix of the
    /// source if that is its own revision.</summary>
    /// <param name="own">The copy's position.</param>
    /// <param name="source">The source's, with all segments, from a linearizable read that began later.</param>
    public static long CutOf(LinkPosition own, LinkPosition source)
    {
        // A copy that has only skipped revisions loses no write. In etcd mode, a jump can bring imported keys.
        long cut = SharedRevision(own, source);
        return cut > 0 && own is { FirstKept: null, IsEtcd: false } && RevisionGaps.HasNoWrites(cut, own.Revision)
            ? own.Revision
            : cut;
    }

    /// <summary>Gets the state that a contact with the other end of a link leads to; null for no change.</summary>
    public static GeoState? Observe(GeoState state, LinkPosition own, Link link, PeerState peer) => state.Role switch
    {
        // With an arbiter, the standby's claim may still be on its way there.
        GeoRole.Draining when link is { Arbiter: null, IsManaged: false } && IsCalledOff(state, link, peer) =>
            Resume(state),
        _ when peer.Epoch <= state.Epoch => null,
        GeoRole.Draining when link.Name == state.SourceName && peer.Role == GeoRole.Primary
            && CommonRevision(own, peer.Position.Epochs) == own.Revision =>
            state with { Role = GeoRole.Standby, Epoch = peer.Epoch, Attempt = 0 },
        GeoRole.Primary or GeoRole.Draining => link.IsWhole ? Fence(state, link, peer.Epoch) : null,

        // A fenced source may carry the epoch that the arbiter has reserved for this cluster.
        _ => link.Name == state.SourceName && peer.Role == GeoRole.Primary ? state with { Epoch = peer.Epoch } : null,
    };

    public static GeoState Fence(GeoState state, Link link, long epoch) =>
        state with { Role = GeoRole.Fenced, Epoch = epoch, SourceName = link.Name, Attempt = 0 };

    /// <summary>Fences a primary that has lost the link to its successor, and adds it again for the failback; null if
    /// the record is not about such a cluster.</summary>
    public static GeoState? Yield(GroupHead head, Guid self, Predecessor record)
    {
        (GeoState state, Link end) = (head.Geo, record.Link.Reversed());
        if (state.Mesh is not null || state.Links.Any(each => each.Id == end.Id)
            || !record.Replaces(self, state.Role, state.Epoch, linkId: null, head.HistoryId))
        {
            return null;
        }

        // An older link to the same cluster leads nowhere.
        state = state with { Links = Array.FindAll(state.Links, each => each.Peer.ClusterId != end.Peer.ClusterId) };
        Link link = end with { Name = state.Find(end.Name) is null ? end.Name : SpareName(end) };
        if (state.ArbitratedLink is not null && link.Arbiter is not null)
        {
            // Both ends must agree on the arbiter. Another id makes the failback register this one anew.
            link = link with { Id = link.Id ^ 1, Arbiter = null };
        }

        return Fence(state.With(link), link, record.Epoch);
    }

    /// <summary>Gets the name under which a former primary fails back if another link has its own.</summary>
    public static string SpareName(Link link) =>
        $"{link.Name[..Math.Min(link.Name.Length, 55)]}-{link.Self.ClusterId.ToString("N")[..8]}";

    /// <summary>Tells whether the standby has durably given up the switchover for which a primary drains.</summary>
    public static bool IsCalledOff(GeoState state, Link link, PeerState standby) =>
        state.Attempt > 0 && link.Name == state.SourceName && standby.Epoch == state.Epoch
        && standby.Abandoned >= state.Attempt;

    /// <summary>Lets a draining primary take writes again, in the same epoch and history.</summary>
    public static GeoState Resume(GeoState state) =>
        state with { Role = GeoRole.Primary, SourceName = null, Attempt = 0, Abandoned = state.Attempt };

    /// <summary>Records that a promotion replaces the other end of a link.</summary>
    public static GeoState Succeed(GeoState state, Predecessor record) => state with
    {
        Predecessors =
        [
            .. (state.Predecessors ?? []).Where(other => other.Link.Peer.ClusterId != record.Link.Peer.ClusterId)
                .Append(record).TakeLast(MaxPredecessors),
        ],
    };

    /// <summary>Removes a link. A group that leaves its standby cluster needs that cluster's lease no more.</summary>
    public static GeoState Unlink(GeoState state, Link link) =>
        link.IsManaged ? state.Without(link) with { ClusterEpoch = 0, LeaseTerms = 0 } : state.Without(link);

    /// <summary>Gets the epoch of a promotion. A former primary skips the one that its standby may have taken.
    /// </summary>
    public static long NextEpoch(GeoState state) => state.Epoch + (state.Role == GeoRole.Standby ? 1 : 2);

    public static GeoState Promote(GeoState state, long epoch) => state with
    {
        Role = GeoRole.Primary,
        Epoch = epoch,
        SourceName = null,
        IsFailingBack = false,
        FailbackReportId = 0,
        StoppedAfter = null,
        Attempt = 0,
        IsLeaseWaived = false,
        Links = Array.ConvertAll(state.Links, link => link with { IsPaused = false }),
    };

    public static GeoState Rejoin(GeoState state, DivergenceReport? report) => WithReport(state, report) with
    {
        Role = GeoRole.Standby,
        IsFailingBack = false,
        StoppedAfter = null,
        FailbackReportId = report?.Id ?? 0,
    };

    public static GeoState WithReport(GeoState state, DivergenceReport? report) =>
        report is null || state.Reports.Contains(report) ? state
            : state with { Reports = [.. state.Reports, report], LastReportId = report.Id };

    /// <summary>Tells whether a cluster ships its changes over a link.</summary>
    public static bool Ships(GeoState state, Link link) =>
        state.Role == GeoRole.Primary || (state.Role == GeoRole.Draining && state.SourceName == link.Name);

    private static long SharedRevision(LinkPosition own, LinkPosition source) => HistorySegments.CommonThrough(
        own.Segments ?? HistorySegments.Anonymous, source.Segments ?? HistorySegments.Anonymous,
        Math.Min(CommonRevision(own, source.Epochs), source.Revision), source.Epochs[^1].AfterRevision);
}
