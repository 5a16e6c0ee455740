using Replication.Geo;

namespace Replication.Cluster.Standby;

/// <summary>Works out what a failover would lose, and whether a standby may decide one by itself. Pure.</summary>
internal static class TakeoverRules
{
    /// <summary>Gets the recovery point of a failover; null if that of any group is unknown, or it has no copy.
    /// </summary>
    public static TimeSpan? RpoOf(StandbyRecord standby, ClusterFacts copies)
    {
        bool lacksCopy = standby is not { Awaited: [], Gaps: [] }
            || copies.Groups.Any(group => group is { Link: not null, HasData: false } && !standby.Excludes(group.Name));
        return lacksCopy ? null : Worst(LagsOf(standby, copies, primary: null, sinceReport: null)).Rpo;
    }

    /// <summary>Lists the groups that would continue from their copies. A group without one loses nothing by a
    /// failover, because it stays unavailable until it is filled.</summary>
    /// <param name="standby">The standby's record.</param>
    /// <param name="copies">Its groups.</param>
    /// <param name="primary">The primary's groups; null if it has not been heard from.</param>
    /// <param name="sinceReport">The age of the primary's facts. A group that they do not list got no write before.
    /// </param>
    public static IEnumerable<GroupLag> LagsOf(
        StandbyRecord standby, ClusterFacts copies, ClusterFacts? primary, TimeSpan? sinceReport) =>
        (from name in copies.Names
         let copy = copies.Find(name)
         where !standby.Excludes(name) && (copy is null or { Link: not null, HasData: true })
         select new GroupLag(name, copy?.State.Rpo).AtMost(primary?.Lists(name) == false ? sinceReport : null))
        .DefaultIfEmpty(new GroupLag("", sinceReport));

    public static GroupLag Worst(IEnumerable<GroupLag> lags) => lags.MaxBy(lag => lag.Rpo ?? TimeSpan.MaxValue)!;

    /// <summary>Tells whether each copy has all that the other cluster has reported.</summary>
    public static bool HasEverything(StandbyRecord standby, ClusterFacts copies, ClusterFacts other) =>
        copies.Names.Where(name => !standby.Excludes(name) && other.Lists(name)).All(name =>
            (copies.Find(name), other.Find(name)) switch
            {
                ({ Link: null }, _) or (_, { HasData: false }) => true,
                ({ HasData: true, State: { Role: not GeoRole.Fenced, Position: var own } }, { State: var source }) =>
                    own.Point.HistoryId == source.Position.Point.HistoryId && own.Revision >= source.Position.Revision,
                _ => false,
            });

    /// <summary>Says why a lag rules out an automatic failover; null if it does not.</summary>
    public static string? ExcessOf(LinkArbiter arbiter, GroupLag lag) =>
        arbiter.ExcessOf(lag.Rpo) is not { } excess ? null
        : lag.Name.Length == 0 ? excess
        : $"for '{lag.Name}', {excess}";

    /// <summary>Says why the standby is not set to take over, whatever its lag; null if it is.</summary>
    /// <param name="own">The record of either cluster.</param>
    /// <param name="standby">That of the cluster that would take over; null if it has not been heard from.</param>
    /// <param name="groups">The state of the copies.</param>
    public static string? ObstacleOf(StandbyRecord own, StandbyRecord? standby, GroupCopy[] groups) => standby switch
    {
        _ when !own.IsPaired => "There is no standby.",
        _ when own.IsFollower => "A further standby cannot take over.",
        _ when own.Terms.Arbiter is null => "There is no arbiter.",
        null => "The standby has not been heard from.",
        { Role: not GeoRole.Standby } =>
            "Neither cluster is a standby. Run 'standby failback' on the one that was replaced.",
        { IsFailingBack: true } => "The standby has not finished its failback.",
        _ when standby.Terms.Id != own.Terms.Id => "The clusters have yet to agree on the arbiter's settings.",
        { IsArmed: true } => null,
        _ when Array.FindAll(groups, group => group.State is CopyState.Copying or CopyState.Unknown)
            is [_, ..] missing =>
            $"The standby has no complete copy of {StandbyChecks.Quote(missing.Select(group => group.Name))} yet.",
        _ => "The standby has not seen yet that each group of the primary depends on the arbiter's lease.",
    };
}
