using Replication.Testing.Simulation.Nodes;

namespace Replication.Simulation.Links;

/// <summary>The loss of a whole site: all its nodes are down, or it is cut off from the other sites.</summary>
internal sealed class SiteOutage
{
    private readonly GeoWorld _world;

    public SiteOutage(GeoWorld world, Site site, bool isDown)
    {
        (_world, Site, IsDown) = (world, site, isDown);
        site.Cluster.Write(isDown ? "the site is down" : "the site is cut off");

        // A lost region refuses no connections either.
        world.Network.Isolated.Add(site);
        foreach (SimulatedNode node in site.Cluster.Nodes.Where(_ => isDown))
        {
            node.IsHeldDown = true;
            node.LosePower();
        }
    }

    public Site Site { get; }

    public bool IsDown { get; }

    public bool IsOver { get; private set; }

    public void End()
    {
        if (IsOver)
        {
            return;
        }

        IsOver = true;
        Site.Cluster.Write("the site is back");
        _world.Network.Isolated.Remove(Site);
        foreach (SimulatedNode node in Site.Cluster.Nodes.Where(_ => IsDown))
        {
            node.IsHeldDown = false;
            node.StartAt(_world.Timeline.Now + (_world.Random.Between(1, 800) * GeoWorld.Millisecond));
        }
    }
}
