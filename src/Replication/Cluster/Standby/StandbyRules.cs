using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>The decisions about a cluster's role, as pure functions. ADR 0047 says why they are safe.</summary>
internal static class StandbyRules
{
    private const int Drained = 1;
    private const int CaughtUp = 2;

    /// <summary>Tells whether a message comes from the other cluster of this one's pair.</summary>
    public static bool IsPeer(StandbyRecord own, StandbyMessage message) =>
        own.IsPaired && own.Peer!.ClusterId == message.From && own.Pair == message.Record?.Pair;

    /// <summary>Gets the record that a contact leads to. It is the same instance if nothing changes.</summary>
    public static StandbyRecord Observe(StandbyRecord own, StandbyMessage message, Guid self)
    {
        if (!IsPeer(own, message) || message.Record is not { } peer)
        {
            return own;
        }

        StandbyRecord next = ObserveRole(own, peer);
        if (peer.ExclusionsVersion > own.ExclusionsVersion
            || (peer.ExclusionsVersion == own.ExclusionsVersion && !next.IsSource && peer.IsSource
                && !peer.Excluded.SequenceEqual(own.Excluded)))
        {
            next = own.IsSource && peer.IsFollower ? next
                : next with { Excluded = peer.Excluded, ExclusionsVersion = peer.ExclusionsVersion };
        }

        if (own.IsFollower)
        {
            next = !peer.IsPaired || IsSame(peer.Peer, own.Successor) ? next : next with { Successor = peer.Peer };
        }
        else if (peer.Peer?.ClusterId != self)
        {
            // Another cluster has taken this one's place. It must not take over as well.
            next = next.IsArmed && !next.IsSource ? next with { IsArmed = false, Claim = null } : next;
        }
        else if (peer.Terms.Number > own.Terms.Number)
        {
            next = WithTerms(next, peer.Terms);
        }

        return message.Nodes is { } nodes && Follow(own.Peer!, nodes) is var moved && moved != own.Peer
            ? next with { Peer = moved }
            : next;
    }

    /// <summary>Updates a list of a cluster's nodes. One without a member's address leads through a proxy, and stays.
    /// </summary>
    public static ClusterAddress Follow(ClusterAddress cluster, NodeList nodes)
    {
        Uri[] next =
            [.. cluster.Endpoints.Except(nodes.Former).Union(nodes.Current).Take(LinkArguments.MaxEndpoints)];
        return nodes.Current.Length > 0 && cluster.Endpoints.Intersect(nodes.Current.Concat(nodes.Former)).Any()
            && !next.SequenceEqual(cluster.Endpoints)
                ? cluster with { Endpoints = next }
                : cluster;
    }

    public static bool IsSame(ClusterAddress? first, ClusterAddress? second) =>
        first?.ClusterId == second?.ClusterId && (first?.Endpoints ?? []).SequenceEqual(second?.Endpoints ?? []);

    public static StandbyRecord WithTerms(StandbyRecord record, StandbyTerms terms) =>
        record with { Terms = terms, IsArmed = false, Claim = null, IsLeaseWaived = false };

    /// <summary>Gets the record of a primary that stops its writes; the same instance if the request is void.</summary>
    public static StandbyRecord Drain(StandbyRecord own, StandbyRecord standby, long attempt) =>
        own.Role == GeoRole.Primary && own.Epoch == standby.Epoch && attempt > own.Abandoned
            ? own with { Role = GeoRole.Draining, Attempt = attempt }
            : own;

    /// <summary>Lets a draining primary take writes again, in the same epoch.</summary>
    public static StandbyRecord Resume(StandbyRecord own) =>
        own with { Role = GeoRole.Primary, Attempt = 0, Abandoned = own.Attempt };

    /// <summary>Makes a drained primary the standby of the next epoch. It has every group, and a promotion arms the
    /// other cluster.</summary>
    public static StandbyRecord Yield(StandbyRecord own) =>
        Demote(own, GeoRole.Standby, own.Epoch + 1) with { IsArmed = own.Terms.Arbiter is not null };

    public static StandbyRecord Fence(StandbyRecord own, long epoch) => Demote(own, GeoRole.Fenced, epoch);

    /// <summary>Gets the record of a cluster without a pair that another one takes for its peer.</summary>
    public static StandbyRecord Estrange(
        StandbyRecord own, StandbyRecord other, long pair, ClusterAddress self, ClusterAddress peer) =>
        new(own.Version, pair, GeoRole.Fenced, other.Epoch)
        {
            Self = self,
            Peer = peer,
            IsStranger = true,
            Excluded = other.Excluded,
            ExclusionsVersion = other.ExclusionsVersion,
        };

    /// <summary>Tells whether a cluster without a pair has the id of the peer of one that takes writes, or is about to.
    /// </summary>
    public static bool IsDisplaced(StandbyRecord own, StandbyMessage message, Guid self) =>
        own.Pair == 0 && message.Record is { IsPaired: true, IsStranger: false, Self: not null } other
        && other.Peer!.ClusterId == self && (other.IsSource || other.IsArmed);

    public static StandbyRecord Promote(StandbyRecord own, long epoch, PromotionRecord how) => own with
    {
        Role = GeoRole.Primary,
        Epoch = epoch,
        Promotion = how,
        IsArmed = own.Terms.Arbiter is not null,
        Attempt = 0,
        Abandoned = Math.Max(own.Abandoned, Math.Max(own.Attempt, how.Attempt)),
        Claim = null,
        IsFailingBack = false,
        IsLeaseWaived = false,
    };

    /// <summary>Gets the epoch of a failover. A former primary skips the one that its standby may have taken, and a
    /// claim the one that a switchover may still inherit.</summary>
    public static long FailoverEpoch(StandbyRecord own, ClusterFacts groups, long arbiterEpoch = 0) =>
        groups.Groups.Where(group => group.Link is not null).Select(group => group.State.Epoch)
            .Append(own.Epoch).Append(arbiterEpoch).Max()
        + (own is { Role: GeoRole.Standby, Terms.Arbiter: null } ? 1 : 2);

    /// <summary>Tells whether a cluster may promise its primary not to take over.</summary>
    public static bool MayPromise(StandbyRecord own, StandbyMessage request) =>
        IsPeer(own, request) && own is { IsSource: false, IsFollower: false, Claim: null }
        && request.Record is { IsSource: true } primary && primary.Epoch == own.Epoch
        && primary.Terms.Id == own.Terms.Id;

    /// <summary>Tells whether the primary has stopped every group for a switchover, and the standby has all of each.
    /// </summary>
    public static bool IsDrained(StandbyRecord own, long attempt, ClusterFacts primary, ClusterFacts standby) =>
        DrainStepsOf(own, attempt, primary, standby).All(steps => steps == CaughtUp);

    /// <summary>Measures a switchover's progress: a step for each drained group, and one for each complete copy.
    /// </summary>
    public static int CountDrainSteps(StandbyRecord own, long attempt, ClusterFacts primary, ClusterFacts standby) =>
        DrainStepsOf(own, attempt, primary, standby).Sum();

    /// <summary>Tells whether the former primary of a switchover, and each of its groups, has left the drain.</summary>
    public static bool HasYielded(StandbyRecord own, StandbyRecord peer, ClusterFacts former) =>
        peer.Epoch >= own.Epoch && former.Names.All(
            name => own.Excludes(name) || former.Find(name) is { Link: null } or { State.Role: not GeoRole.Draining });

    /// <summary>Tells whether a standby may start to fail over by itself: each group of the primary refuses a node
    /// with an older lease, and has a copy here. Later groups find the primary armed.</summary>
    public static bool MayArm(StandbyRecord own, StandbyRecord peer, ClusterFacts primary, ClusterFacts standby) =>
        own is { Role: GeoRole.Standby, IsFollower: false, IsFailingBack: false, Terms.Arbiter: not null }
        && peer is { Role: GeoRole.Primary, IsPaired: true, IsArmed: true } && peer.Terms.Id == own.Terms.Id
        && primary.Names.Where(name => !own.Excludes(name)).All(name => primary.Find(name) switch
        {
            null or { Link: null, Problem: null } => false,
            { Link: null } or { HasData: false } => true,
            { LeaseTerms: var terms } => terms == own.Terms.Number
                && (standby.Find(name) is { Link: not null, HasData: true } or { IsEmpty: false, Link: null }
                    or { Problem: not null }
                    || NameSets.Of(own.Gaps).Contains(PartitionName.StoreOf(name))),
        });

    private static IEnumerable<int> DrainStepsOf(
        StandbyRecord own, long attempt, ClusterFacts primary, ClusterFacts standby) =>
        primary.Names.Where(name => !own.Excludes(name)).Select(name => primary.Find(name) switch
        {
            { IsOtherCopy: true } => CaughtUp,
            { State: { Role: GeoRole.Draining, Position: var last } drained } when drained.Attempt == attempt =>
                standby.Find(name) is { HasData: true, State: { Role: GeoRole.Standby, Position: var copied } }
                && (copied.Point, copied.SegmentId) == (last.Point, last.SegmentId) ? CaughtUp : Drained,
            _ => 0,
        });

    private static StandbyRecord ObserveRole(StandbyRecord own, StandbyRecord peer) => own.Role switch
    {
        GeoRole.Draining when peer.Epoch == own.Epoch && peer.Abandoned >= own.Attempt => Resume(own),
        _ when peer.Epoch <= own.Epoch => own,
        GeoRole.Draining when peer.Epoch == own.Epoch + 1 && peer.Promotion?.Attempt == own.Attempt => Yield(own),
        GeoRole.Primary or GeoRole.Draining => Fence(own, peer.Epoch),
        _ => own with { Epoch = peer.Epoch, Claim = null },
    };

    private static StandbyRecord Demote(StandbyRecord own, GeoRole role, long epoch) => own with
    {
        Role = role,
        Epoch = epoch,
        Attempt = 0,
        Abandoned = Math.Max(own.Abandoned, own.Attempt),
        Promotion = null,
        IsArmed = false,
        IsLeaseWaived = false,
    };
}
