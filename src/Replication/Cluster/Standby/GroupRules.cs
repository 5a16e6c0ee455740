using Replication.Cluster.Levels;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Storage.Engine;

namespace Replication.Cluster.Standby;

/// <summary>What a group's leader does next to follow the cluster.</summary>
internal enum GroupAction
{
    Set,

    /// <summary>Makes an empty group a standby.</summary>
    Attach,
    Promote,

    /// <summary>Removes the link of a primary.</summary>
    Unlink,

    /// <summary>Removes the link of a copy, which becomes writable.</summary>
    Detach,

    /// <summary>Adds a follower's link at the primary, and then here.</summary>
    Register,

    /// <summary>Saves the writes of a group that the primary does not have, or has deleted without them.</summary>
    Report,
}

/// <param name="Action">What to do.</param>
/// <param name="State">The link state afterwards.</param>
/// <param name="Cut">The revision after which a report begins.</param>
internal sealed record GroupStep(GroupAction Action, GeoState State, long Cut = 0);

/// <summary>One group as its leader sees it.</summary>
/// <param name="Name">The group.</param>
/// <param name="Head">Its state.</param>
/// <param name="IsEmpty">Tells whether it has nothing that it may not lose by becoming a standby.</param>
/// <param name="Peer">What the other cluster last reported; null before the first heartbeat.</param>
internal sealed record GroupView(string Name, GroupHead Head, Func<bool> IsEmpty, ClusterFacts? Peer)
{
    /// <summary>Gets whether this node has had a lease under the current terms for a while, and so have the others.
    /// </summary>
    public bool HasLease { get; init; }

    /// <summary>Gets whether the primary has no end of a follower's link.</summary>
    public bool IsUnregistered { get; init; }

    /// <summary>Gets whether the other cluster uses the name for another kind or number of partitions.</summary>
    public bool IsReplaced => Peer is not null && DeletionRules.IsReplaced(Peer, Name, Head.FirstKept is not null);

    /// <summary>Gets its last revision that the primary's deletion covers; null without such a deletion.</summary>
    public long? DeletedThrough => Peer is { Deletions.Length: > 0 } && Head.HasData
        ? DeletionRules.CutOf(
            Peer, Name, new(Head.Epochs, Head.Revision, 0) { Segments = Head.Segments is [] ? null : Head.Segments })
        : null;

    public GroupFacts? Other => IsReplaced ? null : Peer?.Find(Name);
}

/// <summary>Brings the role and the link of a group in line with the cluster's record. Pure.</summary>
/// <remarks>Capture the group first, then read the record linearizably, and set the state only if it is unchanged. A
/// step that arrives late is then harmless, because whatever depends on it needs a further step.</remarks>
internal static class GroupRules
{
    /// <summary>Gets the next step; null if there is none for now.</summary>
    public static GroupStep? Decide(StandbyRecord cluster, GroupView group)
    {
        GeoState state = group.Head.Geo;
        if (!cluster.IsPaired || cluster.Excludes(group.Name))
        {
            return state.ManagedLink is not { } old ? null
                : state.SourceName != old.Name ? new(GroupAction.Unlink, LinkRules.Unlink(state, old))
                : new(GroupAction.Detach, LinkRules.Promote(LinkRules.Unlink(state, old), state.Epoch));
        }

        if (state.ManagedLink is not { } link)
        {
            return ObstacleOf(cluster, group.Head) is not null ? null
                : cluster.IsSource ? LinkSource(cluster, group)
                : LinkCopy(cluster, group);
        }

        return (cluster.IsSource ? Lead(cluster, group, link) : Follow(cluster, group, link))
            ?? Readdress(cluster, group, link);
    }

    /// <summary>Says why a group cannot get a managed link; null if it can.</summary>
    public static string? ObstacleOf(StandbyRecord cluster, GroupHead head) => head switch
    {
        { Geo.Mesh: { } mesh } => $"It has the active-active link '{mesh.Name}', and can have no other. Exclude it.",
        { Geo.IsRestoring: true } => "It is being restored from a backup. Finish that.",
        { IsImporting: true } => "It has an unfinished import from etcd. Finish it, or run 'import --abandon'.",
        { Geo.Source: { } source } when cluster.IsSource || !Leads(source, cluster) =>
            $"It copies {source.Peer} over link '{source.Name}'. Make it the primary there, or exclude it.",
        { Geo: { Source: null, Links: [var other, ..] } } when !cluster.IsSource =>
            $"It is the primary of link '{other.Name}' on the standby. Delete that link, or exclude it.",
        { Geo.ArbitratedLink: { } other } when !Leads(other, cluster) =>
            $"Link '{other.Name}' has an arbiter, which allows no other standby. Delete that link, or exclude it.",
        { Geo.Links.Length: >= LinkChecks.MaxLinks } => $"It has {LinkChecks.MaxLinks} links. Delete one.",
        _ => null,
    };

    private static bool Leads(Link link, StandbyRecord cluster) =>
        link.IsWhole && link.Peer.ClusterId == cluster.Peer?.ClusterId;

    private static GroupStep? LinkSource(StandbyRecord cluster, GroupView group)
    {
        GeoState state = group.Head.Geo;
        if (Array.Find(state.Links, link => Leads(link, cluster)) is { } existing)
        {
            // The standby must have dropped the link's own arbiter, or it could still promote this group alone.
            return existing.Arbiter is null || group.Other?.Link is not null ? Adopt(cluster, state, existing) : null;
        }

        Link link = NewLink(cluster, group);
        if (cluster.Awaits(group.Name) && state.Links is [] && group.IsEmpty())
        {
            return new(GroupAction.Attach, AsCopy(cluster, state, link, GeoRole.Standby));
        }

        if (cluster.Role == GeoRole.Draining && state.Links is [] && group.IsEmpty())
        {
            // The standby may take over without having heard of it. It can then become a copy without a failback.
            return null;
        }

        // Clients prefer the higher epoch. It must not rise past a promotion over another link, which could not fence.
        long epoch = state.Links.Any(other => other.IsWhole) ? state.Epoch : Math.Max(state.Epoch, cluster.Epoch);
        return new(GroupAction.Set, state.With(link) with { Epoch = epoch, ClusterEpoch = cluster.Epoch });
    }

    private static GroupStep? LinkCopy(StandbyRecord cluster, GroupView group)
    {
        GeoState state = group.Head.Geo;
        if (cluster.Role != GeoRole.Standby)
        {
            return null;
        }

        if (state.Source is { } existing)
        {
            return Adopt(cluster, state, existing);
        }

        // The next step gives the link the name and id that it has at the source.
        Link link = NewLink(cluster, group);
        return group.Other is { Link: not null } && group.IsEmpty()
                ? new(GroupAction.Attach, AsCopy(cluster, state, link, GeoRole.Standby))
            : cluster.IsFailingBack && !group.IsEmpty()
                ? new(GroupAction.Set, AsCopy(cluster, state, link, GeoRole.Fenced))
            : null;
    }

    private static GroupStep Adopt(StandbyRecord cluster, GeoState state, Link link) => new(
        GroupAction.Set,
        state.With(link with { IsManaged = true, IsPeerUpgraded = true, PeerAllowsIndexes = true, Arbiter = null }) with
        {
            ClusterEpoch = cluster.Epoch,
            IsLeaseWaived = false,
        });

    private static GeoState AsCopy(StandbyRecord cluster, GeoState state, Link link, GeoRole role) =>
        state.With(link) with { Role = role, SourceName = link.Name, ClusterEpoch = cluster.Epoch };

    private static Link NewLink(StandbyRecord cluster, GroupView group)
    {
        GeoState state = group.Head.Geo;
        Link link = new(Link.ManagedName, cluster.Pair, cluster.Self!, cluster.Peer!, [])
        {
            IsManaged = true,
            IsPeerUpgraded = true,
            PeerAllowsIndexes = true,

            // Any group shows that its cluster has passed the gate, so a new store need not wait for its copy.
            PeerAllowsIndexRules = group.Head.Has(Feature.IndexRules) && group.Peer is { AllowsIndexRules: true },
        };
        return cluster.IsFollower || state.Find(link.Name) is not null
            ? link with { Name = LinkRules.SpareName(link), Id = cluster.Pair ^ link.Self.ClusterId.GetHashCode() }
            : link;
    }

    private static GroupStep? Lead(StandbyRecord cluster, GroupView group, Link link)
    {
        GeoState state = group.Head.Geo;
        bool isOutdated = state.ClusterEpoch < cluster.Epoch;
        bool isDraining = cluster.Role == GeoRole.Draining;
        return state switch
        {
            // Its copy may have been promoted meanwhile, so it needs a new history.
            { Role: GeoRole.Primary } when isOutdated => Set(LinkRules.Fence(state, link, state.Epoch)),
            { Role: GeoRole.Primary } when isDraining => Drain(),
            { Role: GeoRole.Primary } when state.LeaseTerms != cluster.Terms.Marker
                && (group.HasLease || cluster.Terms.Marker == 0) =>
                    Set(state with { LeaseTerms = cluster.Terms.Marker }),
            { Role: GeoRole.Draining, Attempt: > 0 } when !isOutdated =>
                !isDraining ? Set(LinkRules.Resume(state) with { Abandoned = state.Abandoned })
                : state.Attempt != cluster.Attempt ? Drain()
                : null,

            // A group that a successor has fenced waits until the cluster hears of that successor too.
            { Role: GeoRole.Fenced } when !isOutdated => null,

            // So does one that has a successor's epoch, because its promotion would fence that successor's group.
            _ when state.Epoch > cluster.Epoch && !(group.Other?.State.Epoch >= state.Epoch) => null,
            _ when state.SourceName == link.Name && group.Head.HasData => new(
                GroupAction.Promote,
                LinkRules.Promote(state, Math.Max(cluster.Epoch, state.Epoch + 1)) with
                {
                    ClusterEpoch = cluster.Epoch,
                    LeaseTerms = cluster.Terms.Marker,
                }),
            _ => null,
        };

        GroupStep Drain() =>
            Set(state with { Role = GeoRole.Draining, SourceName = link.Name, Attempt = cluster.Attempt });
    }

    private static GroupStep? Follow(StandbyRecord cluster, GroupView group, Link link)
    {
        (GeoState state, PeerState? source) = (group.Head.Geo, group.Other?.State);
        if (state.Role == GeoRole.Primary)
        {
            return Set(LinkRules.Fence(state, link, state.Epoch));
        }

        if (cluster.Role != GeoRole.Standby || state.SourceName != link.Name)
        {
            return null;
        }

        if (group.DeletedThrough is not null || group.IsReplaced)
        {
            return SaveOrphan(cluster, group, link);
        }

        if (cluster.IsFollower && (group.IsUnregistered || link.Peer.ClusterId != cluster.Peer!.ClusterId))
        {
            return source is not { Role: GeoRole.Primary } ? null
                : new(GroupAction.Register, state.With(link with { Peer = cluster.Peer! }));
        }

        // The source may be of another pair than the one that this group last followed.
        if (state.ClusterEpoch > cluster.Epoch
            || (state.Role != GeoRole.Draining && source is { Role: GeoRole.Primary, IsCurrent: true }
                && source.Epoch < state.Epoch))
        {
            return Set(state with { ClusterEpoch = cluster.Epoch, Epoch = source?.Epoch ?? state.Epoch });
        }

        // An earlier failback has saved a group that the primary did not have then.
        bool isSaved = state is { Role: GeoRole.Fenced, FailbackReportId: > 0 } && group.Other is { HasData: true };
        return (cluster.IsFailingBack || isSaved) && state.Role != GeoRole.Standby ? FailBack(group, link) : null;
    }

    // Such a group never copies again. It is set aside once a failback has saved what no deletion covers.
    private static GroupStep? SaveOrphan(StandbyRecord cluster, GroupView group, Link link)
    {
        (GeoState state, long cut) = (group.Head.Geo, group.DeletedThrough ?? 0);
        return state switch
        {
            { IsFailingBack: true } => Set(state with { IsFailingBack = false }),
            _ when !cluster.IsFailingBack || !group.Head.HasData || !group.Head.IsWritten
                || cut == group.Head.Revision => null,
            { Role: not GeoRole.Fenced } =>
                Set(LinkRules.Fence(state, link, state.Epoch) with { FailbackReportId = 0 }),
            { FailbackReportId: 0, Reports.Length: < LinkChecks.MaxReports } => new(GroupAction.Report, state, cut),
            _ => null,
        };
    }

    private static GroupStep? FailBack(GroupView group, Link link)
    {
        GeoState state = group.Head.Geo;
        bool hasRoom = state.Reports.Length < LinkChecks.MaxReports;
        return (state, group.Other) switch
        {
            // A draining group ships, and does not change. The primary promotes its copy once that is complete.
            ({ Role: GeoRole.Fenced }, { HasData: false, Link: not null }) when group.Head.HasData =>
                Set(state with { Role = GeoRole.Draining, Attempt = 0, IsFailingBack = false }),
            ({ IsFailingBack: false }, { State: { Role: GeoRole.Primary } source, Link: not null }) when hasRoom
                && (state.Role == GeoRole.Fenced || source.Epoch <= state.Epoch) =>
                Set(LinkRules.Fence(state.With(link with { IsPaused = false }), link, source.Epoch) with
                {
                    IsFailingBack = true,
                }),
            (_, null) when group.Peer?.Lists(group.Name) == false =>
                state.Role == GeoRole.Draining ? Set(LinkRules.Fence(state, link, state.Epoch))
                : state.FailbackReportId == 0 && group.Head.IsWritten && hasRoom ? new(GroupAction.Report, state)
                : null,
            _ => null,
        };
    }

    private static GroupStep? Readdress(StandbyRecord cluster, GroupView group, Link link)
    {
        GeoState state = group.Head.Geo;
        if (Array.Find(state.Links, other => !other.IsManaged && Leads(other, cluster)) is { } former
            && former.Name != state.SourceName)
        {
            // The other cluster was a follower before it took the standby's place.
            return Set(state.Without(former));
        }

        Link next = StandbyRules.IsSame(link.Peer, cluster.Peer)
            || (cluster.IsFollower && link.Peer.ClusterId != cluster.Peer!.ClusterId)
                ? link
                : link with { Peer = cluster.Peer! };

        // The end that has the data names the link.
        bool isNamedThere = cluster.IsSource ? !group.Head.HasData : group.Other is { HasData: true };
        if (isNamedThere && !cluster.IsFollower && group.Other is { Link: { } name, LinkId: var id }
            && (name, id) != (link.Name, link.Id) && (name == link.Name || state.Find(name) is null))
        {
            next = next with { Name = name, Id = id };
        }

        return ReferenceEquals(next, link) ? null : Set(state.Without(link).With(next) with
        {
            SourceName = state.SourceName == link.Name ? next.Name : state.SourceName,
        });
    }

    private static GroupStep Set(GeoState state) => new(GroupAction.Set, state);
}
