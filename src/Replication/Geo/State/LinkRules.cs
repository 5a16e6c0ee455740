namespace Replication.Geo.State;

/// <summary>The decisions about roles, as pure functions.</summary>
internal static class LinkRules
{
    /// <summary>Gets the last revision that two histories share, whether or not the second has reached it yet.
    /// </summary>
    public static long CommonRevision(LinkPosition own, HistoryEpoch[] other)
    {
        int shared = own.Epochs.Zip(other).TakeWhile(pair => pair.First.HistoryId == pair.Second.HistoryId).Count();
        return shared == 0 ? 0
            : own.Epochs[shared..].Concat(other[shared..]).Select(epoch => epoch.AfterRevision).Append(
                own.Revision).Min();
    }

    /// <summary>Tells whether a cluster has revisions that are not in its source's history.</summary>
    public static bool HasDiverged(LinkPosition own, PeerState source) =>
        CommonRevision(own, source.Position.Epochs) < own.Revision;

    /// <summary>Gets the state that a contact with the other end of a link leads to; null for no change.</summary>
    public static GeoState? Observe(GeoState state, LinkPosition own, Link link, PeerState peer) => state.Role switch
    {
        _ when peer.Epoch <= state.Epoch => null,
        GeoRole.Draining when link.Name == state.SourceName && peer.Role == GeoRole.Primary
            && CommonRevision(own, peer.Position.Epochs) == own.Revision =>
            state with { Role = GeoRole.Standby, Epoch = peer.Epoch },
        GeoRole.Primary or GeoRole.Draining => link.IsWhole ? Fence(state, link, peer.Epoch) : null,

        // A fenced source may carry the epoch that the arbiter has reserved for this cluster.
        _ => link.Name == state.SourceName && peer.Role == GeoRole.Primary ? state with { Epoch = peer.Epoch } : null,
    };

    public static GeoState Fence(GeoState state, Link link, long epoch) =>
        state with { Role = GeoRole.Fenced, Epoch = epoch, SourceName = link.Name };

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
        Links = Array.ConvertAll(state.Links, link => link with { IsPaused = false }),
    };

    public static GeoState Rejoin(GeoState state, DivergenceReport? report) => state with
    {
        Role = GeoRole.Standby,
        IsFailingBack = false,
        Reports = report is null ? state.Reports : [.. state.Reports, report],
        LastReportId = report?.Id ?? state.LastReportId,
        FailbackReportId = report?.Id ?? 0,
    };

    /// <summary>Tells whether a cluster ships its changes over a link.</summary>
    public static bool Ships(GeoState state, Link link) =>
        state.Role == GeoRole.Primary || (state.Role == GeoRole.Draining && state.SourceName == link.Name);
}
