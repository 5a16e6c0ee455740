using Replication.Kv.History;

namespace Replication.Geo.State;

/// <summary>Decides whether a link may be updated. The own position is null before the first snapshot.</summary>
internal static class UpdateChecks
{
    private const string Remedy = "Give the newer primary, or fail over to this cluster";

    /// <summary>Refuses a source that this cluster must not follow, even if the operator accepts a loss.</summary>
    public static void RequireFollowable(GeoState state, LinkPosition? own, Link link, PeerState source, Link? theirs)
    {
        int history = HistoryIds.EpochOf(source.Position.Point.HistoryId);
        int ownHistory = own is null ? 0 : HistoryIds.EpochOf(own.Point.HistoryId);

        // A restored or recreated group may be in any epoch. Unlike a replaced primary, it has a history that this
        // cluster never had, and has lost the link.
        bool isNew = own?.Epochs.Any(epoch => epoch.HistoryId == source.Position.Point.HistoryId) != true
            && (theirs is null || theirs.Id != state.Find(link.Name)?.Id);
        string? problem = source switch
        {
            { Ships: false } => $"its role is {source.Role}. Give the primary, which it last knew at {source.Primary}",
            _ when source.Epoch < state.Epoch && !isNew =>
                $"it is in epoch {source.Epoch}, and this cluster knows epoch {state.Epoch}. {Remedy}",
            _ when history < ownHistory && !isNew =>
                $"its history is in epoch {history}, and this cluster's is in {ownHistory}. {Remedy}",
            _ when link.Arbiter?.Cluster.ClusterId == link.Peer.ClusterId => "it is the arbiter. Give the primary",
            _ when theirs is not null && theirs.Name != link.Name && state.Find(theirs.Name)?.Id == theirs.Id =>
                $"link '{theirs.Name}' already leads there. Update that link",
            _ => null,
        };
        if (problem is not null)
        {
            throw new LinkException(LinkError.WrongState, $"Link '{link.Name}' cannot follow {link.Peer}: {problem}.");
        }
    }

    /// <summary>Tells whether following a source takes a failback, and refuses a loss that was not accepted.</summary>
    public static bool NeedsFailback(GeoState state, LinkPosition? own, Link link, PeerState source, bool mayDiscard)
    {
        if (own is null || (LinkRules.CutOf(own, source.Position) is var cut && cut == own.Revision))
        {
            return state.Role == GeoRole.Fenced;
        }

        if (!mayDiscard && !(state.IsFailingBack && state.Source?.Peer.ClusterId == link.Peer.ClusterId))
        {
            bool isRelated = own.Epochs[0].HistoryId == source.Position.Epochs[0].HistoryId;
            throw new LinkException(
                LinkError.Diverged,
                $"This cluster has revisions {cut + 1} to {own.Revision}, which {link.Peer} lacks"
                + $"{(isRelated ? "" : " because its data is unrelated")}. "
                + "Following it moves them to a divergence report, and needs --yes or DiscardDivergentWrites.");
        }

        return state.Reports.Length < LinkChecks.MaxReports ? true : throw LinkChecks.TooManyReports();
    }
}
