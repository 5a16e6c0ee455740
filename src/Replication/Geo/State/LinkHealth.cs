using Replication.Primitives;

namespace Replication.Geo.State;

/// <summary>Says why a link whose ends can talk to each other protects nothing. Pure.</summary>
internal static class LinkHealth
{
    /// <summary>Describes the roles that keep this cluster from copying; null if none does.</summary>
    public static string? OwnProblem(GroupHead head, Link link, PeerState? peer) => head.Geo switch
    {
        _ when head.Geo.SourceName != link.Name => null,
        { Role: GeoRole.Standby or GeoRole.Fenced }
            when peer is { Ships: false } && peer.Primary?.ClusterId == link.Self.ClusterId =>
            NoPrimary(head, link, peer),
        { Role: GeoRole.Fenced, IsFailingBack: false, StoppedAfter: long cut } =>
            $"This cluster has stopped copying, because {link.Peer} lacks its writes after revision {cut}, "
            + "or cannot prove that it has them. It may have the only copy. To keep them, run 'link failover"
            + $"{(link.Arbiter is null ? "" : " --force")}' here. To move them into a report, run 'link failback'.",
        { Role: GeoRole.Fenced, IsFailingBack: false } =>
            $"This cluster is fenced, and may have writes that {link.Peer} lacks. Run 'link failback' here, which "
            + "moves them into a report.",
        _ => null,
    };

    /// <summary>Describes what the other end last said, if that is a problem.</summary>
    public static string? PeerProblem(GeoState state, Link link, PeerState? peer, KeyValueLimits limits)
    {
        if (peer is not { AllowsIndexes: true })
        {
            return peer is null ? null : Unsupported(link.Peer);
        }

        if (!LinkRules.Ships(state, link))
        {
            return state.SourceName != link.Name ? $"This cluster is {state.Role}, so {link.Peer} cannot copy it."
                : !peer.Ships ? $"{link.Peer} is {peer.Role}, not the primary. Check 'link status' there."
                : LinkChecks.CompareLimits(peer.Limits ?? limits, limits);
        }

        return peer switch
        {
            // Two primaries in different epochs fence each other.
            { Role: GeoRole.Primary } =>
                $"{link.Peer} is a primary too. Run 'link failover --force' on the one to keep.",
            _ when peer.FollowsAnother(link) =>
                $"{link.Peer} follows {peer.Primary}, and copies nothing from this cluster. Run 'link delete' here. If "
                + $"{peer.Primary} is the primary to keep, then run 'link create --yes' here with it as the source, "
                + "which moves the writes that it lacks into a report.",
            { Role: GeoRole.Fenced, IsFailingBack: false } =>
                $"{link.Peer} is fenced and copies nothing. Check 'link status' there.",
            { Problem: { } problem } => $"{link.Peer} cannot copy: {problem}",
            _ => LinkChecks.CompareLimits(limits, peer.Limits ?? limits),
        };
    }

    /// <summary>Says which of two clusters to promote when each waits for the other.</summary>
    public static string NoPrimary(GroupHead head, Link link, PeerState peer)
    {
        (int, long) own = head.HasData ? (head.Epoch, head.Revision) : default;
        (int, long) theirs = (peer.Position.Point.Epoch, peer.Position.Revision);
        return $"Neither cluster is the primary: this one is {head.Geo.Role}, and {link.Peer} is {peer.Role}. Run "
            + $"'link failover' {(own.CompareTo(theirs) >= 0 ? "here, because this" : "there, because that")} one's "
            + "history is not the older. The other can then fail back.";
    }

    /// <summary>Describes what keeps a group of a standby cluster from copying. The cluster's roles do not count.
    /// </summary>
    public static string? ManagedProblem(GroupHead head, PeerState? peer) => (head.Geo, peer) switch
    {
        ({ Role: GeoRole.Fenced, IsFailingBack: false, StoppedAfter: long cut }, _) =>
            $"The standby has stopped copying, because the primary lacks its writes after revision {cut}, as after a "
            + "rollback. A failover would serve this copy. To move the writes into a report and go on, run 'standby "
            + "failback' on the standby. To keep them, exclude the store.",
        ({ Role: GeoRole.Fenced, IsFailingBack: false }, _) or (_, { Role: GeoRole.Fenced, IsFailingBack: false }) =>
            "The copy is fenced, and may have writes that the primary lacks. Run 'standby failback' on its cluster.",
        ({ Role: GeoRole.Primary }, { Problem: { } problem }) => problem,
        _ => null,
    };

    public static string Unsupported(ClusterAddress cluster) =>
        $"{cluster} has not finished its upgrade to release 0.5, the oldest that this release links with. Upgrade "
        + "all its nodes, without HoldUpgrade. An existing link then continues.";

    public static string Unfilled(string group) =>
        $"'{group}' had no complete copy here at the failover. To fill it, run 'standby failback' on the former "
        + $"primary. To start without its data, run 'standby update --empty {PartitionName.StoreOf(group)}' here.";

    public static string StuckDraining(Link link) =>
        $"Writes have stopped for a switchover that {link.Peer} has neither finished nor called off. If it stays "
        + "away, run 'link failover' here.";
}
