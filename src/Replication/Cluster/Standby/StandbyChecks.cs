using Replication.Geo;
using Replication.Primitives;

namespace Replication.Cluster.Standby;

/// <summary>Checks the commands of a standby cluster against its state.</summary>
internal static class StandbyChecks
{
    private const int MaxNamed = 5;

    /// <summary>Refuses to make a cluster a standby if that would cost data that nobody has given up.</summary>
    public static void RequireUnused(ClusterFacts own, Guid source, StandbyRecord next, bool mayDiscard)
    {
        string[] names = [.. own.Names.Where(name => !next.Excludes(name))];
        if (Array.Find(names, name => own.Find(name) is null) is { } silent)
        {
            throw new LinkException(
                LinkError.Unavailable,
                $"'{silent}' has no leader in this cluster, or has not finished its upgrade to release 0.5. Retry.");
        }

        GroupFacts[] groups = [.. names.Select(name => own.Find(name)!).Where(group => !group.IsActiveActive)];
        string[] reversed = Names(group => group is { Source: null, Link: null } && group.Peers.Contains(source));
        if (reversed.Length > 0)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"This cluster is the primary of {Quote(reversed)}, which the source copies. Create the standby on the "
                + "other cluster, switch those links over first, or exclude them.");
        }

        if (!mayDiscard && Names(group => group is { Source: null, IsEmpty: false }) is [_, ..] used)
        {
            throw new LinkException(
                LinkError.NotEmpty,
                $"This cluster has data in {Quote(used)}, which a standby would replace. Create the standby on the "
                + "cluster that is to follow. If this is it, exclude them, or add --yes or DiscardDivergentWrites. "
                + "What the source lacks then moves into divergence reports.");
        }

        string[] Names(Func<GroupFacts, bool> matches) => [.. groups.Where(matches).Select(group => group.Name)];
    }

    /// <summary>Names the first few stores of some groups.</summary>
    public static string Quote(IEnumerable<string> groups)
    {
        string[] stores = [.. groups.Select(PartitionName.StoreOf).Distinct()];
        return string.Join(", ", stores.Take(MaxNamed).Select(store => $"'{store}'"))
            + (stores.Length > MaxNamed ? $" and {stores.Length - MaxNamed} more" : "");
    }

    public static string Stranger(StandbyRecord record) =>
        $"This cluster takes no writes, because it has the id or settings of the peer of {record.Peer} without its "
        + "history, as after a restore. To make it the standby, run 'standby failback' here. To use it alone, run "
        + "'standby delete' here.";

    public static LinkException WrongState(string message) => new(LinkError.WrongState, message);

    public static LinkException Changed() =>
        new(LinkError.Unavailable, "Another change came first. Check 'standby status' and retry.");
}
