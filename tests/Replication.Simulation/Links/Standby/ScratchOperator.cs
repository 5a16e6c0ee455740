using Replication.Geo;

namespace Replication.Simulation.Links;

/// <summary>Creates, writes and deletes the scratch store, in whichever cluster takes itself for the primary.</summary>
internal sealed class ScratchOperator(GeoWorld world, StandbyOperator commands)
{
    // A standby may need further groups, as when a failover has brought a deleted store back.
    private const int MaxCreations = 3;

    private int _creations;

    public bool IsGone => world.Ends.All(site => !site.Standby!.ScratchState.IsListed);

    public void Step()
    {
        Site site = world.Ends[world.Random.Below(2)];
        if (site.Standby is not { Scratch.Count: > 0, Role: GeoRole.Primary } primary)
        {
            return;
        }

        if (!primary.ScratchState.IsListed && _creations < MaxCreations && world.Random.Chance(0.3))
        {
            _creations++;
            Create(site);
        }
        else if (world.Random.Chance(0.03))
        {
            Delete(site);
        }
        else
        {
            Write(site);
        }
    }

    /// <summary>Deletes it on the primary. The standby must follow, at the latest after a failback. Only a copy of a
    /// store that the primary has not deleted is deleted on the standby too.</summary>
    public void Remove()
    {
        if (IsGone || world.Ends.FirstOrDefault(site => site.Standby!.Role == GeoRole.Primary) is not { } primary)
        {
            return;
        }

        StandbySite standby = world.OtherEnd(primary).Standby!;
        if (primary.Standby!.ScratchState.IsListed)
        {
            Delete(primary);
        }
        else if (standby is { Role: GeoRole.Standby, Record.IsFailingBack: false, ListedScratch.Head: { } copy })
        {
            if (copy.Geo.ManagedLink is null || !primary.Standby.ScratchState.Deletions.Any(
                deletion => deletion.History.Ids.Contains(copy.HistoryId)))
            {
                Delete(standby.Site);
            }
            else if (world.Random.Chance(0.3))
            {
                commands.Failback(standby.Site);
            }
        }
    }

    public void Create(Site site) => Call(site, "create", catalog => catalog.CreateAsync(CancellationToken.None));

    public void Delete(Site site) => Call(site, "delete", catalog => catalog.DeleteAsync(CancellationToken.None));

    public void Write(Site site)
    {
        if (site.Standby!.ListedScratch is { } group && group.Pick(leaderChance: 0.8) is { Head: not null } node
            && site.Standby.NodeOf(node).Listed.Contains(node.Links))
        {
            _ = world.RunAsync(node.Process, () => node.Store.PutAsync("key", $"{world.Timeline.Now}"));
        }
    }

    private void Call(Site site, string name, Func<SimulatedKeptCatalog, Task> command)
    {
        if (site.Pick(leaderChance: 0.5) is { Head: not null } node)
        {
            site.Cluster.Write($"operator: {name} the scratch store");
            _ = world.RunAsync(node.Process, () => command(site.Standby!.NodeOf(node).Scratch));
        }
    }
}
