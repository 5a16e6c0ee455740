using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Simulation.Links;

/// <summary>The replicas of one group in a site.</summary>
internal sealed class SiteGroup(GeoWorld world, Site site, int index, SimulationConfig config)
{
    private readonly SiteNode?[] _nodes = new SiteNode?[config.Nodes];

    /// <summary>Occurs when a node has published a state.</summary>
    public event Action<GroupReplica, SiteNode, GroupHead>? Published;

    public Site Site => site;

    public int Index => index;

    public string Name => site.Cluster.Groups[index].Name;

    public bool IsScratch => index >= config.Groups - config.ScratchGroups;

    /// <summary>Gets the newest link state that any node has applied.</summary>
    public GeoState State { get; private set; } = GeoState.None;

    /// <summary>Gets the newest head that any node has published; null before the first.</summary>
    public GroupHead? Head { get; private set; }

    /// <summary>Gets the reports that a fenced group saved, and whose writes a promotion then brought back.</summary>
    public HashSet<long> RevivedReports { get; } = [];

    /// <summary>Gets the live nodes. A node whose start failed has no replica, and is left out.</summary>
    public IEnumerable<SiteNode> Running =>
        _nodes.OfType<SiteNode>().Where(node => !node.Process.IsGone && node.Process.Replicas.Find(index) is not null);

    public SiteNode? Leader => site.Cluster.Groups[index].Leader is { } leader ? _nodes[leader.Number - 1] : null;

    /// <summary>Picks the leader with some probability, otherwise any node; null if that is down.</summary>
    public SiteNode? Pick(double leaderChance) => world.Random.Chance(leaderChance) && Leader is { } leader ? leader
        : _nodes[world.Random.Below(_nodes.Length)] is { Process.IsGone: false } node ? node
        : null;

    /// <summary>Forgets all nodes, because the site gets other disks.</summary>
    public void Forget()
    {
        Array.Clear(_nodes);
        (State, Head) = (GeoState.None, null);
    }

    public override string ToString() => string.Join("; ", Running.Select(node => node.Links.Status).Select(status =>
        $"{status.Role} in epoch {status.Epoch} at revision {status.Revision} "
        + string.Concat(status.Links.Select(link => link.Error))));

    /// <summary>Adds a replica, and returns what it must call after each publication.</summary>
    public Action Register(GroupReplica replica, SiteNode node)
    {
        _nodes[node.Process.Node.Number - 1] = node;
        GroupHead? last = null;
        return () =>
        {
            replica.Waits.Wake();
            if (node.Head is { } head)
            {
                Observe(replica, node, last, head);
                Published?.Invoke(replica, node, head);
                last = head;
            }
        };
    }

    private static (long, bool, long) OrderOf(GroupHead head) => (head.Geo.Version, head.HasData, head.Revision);

    private void Observe(GroupReplica replica, SiteNode node, GroupHead? last, GroupHead head)
    {
        if (node.IsStore && !IsScratch && head.HasData
            && (head.Revision != last?.Revision || head.HistoryId != last.HistoryId))
        {
            world.Prefixes.Published(site, replica, node, head);
        }

        if (last is { Progress.Seed: null } && head is { Geo.Role: GeoRole.Standby, HasData: true, Progress.Seed: { } })
        {
            site.Cluster.Probes.Reached(Probe.StandbyReseeded);
        }

        if (head.Geo.Version > State.Version && Head is not null && DivergenceWriter.FindSaved(Head, 0) is { } saved)
        {
            bool isRevived = head.Geo.Role is GeoRole.Primary or GeoRole.Draining;
            _ = isRevived ? RevivedReports.Add(saved.Id) : RevivedReports.Remove(saved.Id);
        }

        Head = Head is null || OrderOf(head).CompareTo(OrderOf(Head)) > 0 ? head : Head;
        if (head.Geo.Version <= State.Version)
        {
            return;
        }

        Probe? change = (State.Role, head.Geo.Role) switch
        {
            (GeoRole.Draining, GeoRole.Standby) => Probe.SwitchedOver,
            (GeoRole.Draining, GeoRole.Primary) when head.Geo.Epoch == State.Epoch => Probe.SwitchoverCalledOff,
            (GeoRole.Standby, GeoRole.Fenced) when head.Geo.StoppedAfter is not null => Probe.StandbyKeptOnlyCopy,
            (GeoRole.Primary, GeoRole.Fenced) => Probe.PrimaryFenced,
            (GeoRole.Fenced, GeoRole.Standby) => Probe.FailedBack,
            (GeoRole.Standby, GeoRole.Primary) when world.Mode == FailoverMode.Forced
                && world.Find(GeoRole.Primary, index)?.Leader is not null => Probe.FailedOverFromLivePrimary,
            _ => null,
        };
        State = head.Geo;
        site.Cluster.Write(
            $"link state {State.Version}: {State.Role} in epoch {State.Epoch} at revision {head.Revision}"
            + site.Cluster.Suffix(replica.Of));
        if (change is { } probe && !IsScratch)
        {
            site.Cluster.Probes.Reached(probe);
        }

        // The copy of a recreated store stops until it is set aside.
        if (!IsScratch && State.Role == GeoRole.Fenced && world.Mode == FailoverMode.None)
        {
            site.Cluster.Violate("geo-switchover", $"{site.Name} is fenced, although there was no failover");
        }
    }
}
