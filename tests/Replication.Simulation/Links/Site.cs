using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Kv;
using Replication.Kv.Machine;
using Replication.Log;
using Replication.Log.Machine;
using Replication.Simulation.Subjects;
using Replication.Testing.Disks;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Links;

/// <summary>A simulated cluster whose nodes run the production link code.</summary>
internal sealed class Site
{
    private readonly GeoWorld _world;
    private readonly SiteNode?[] _nodes;
    private readonly Action<string>? _trace;

    public Site(GeoWorld world, string name, SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        (_world, Name) = (world, name);
        _nodes = new SiteNode?[run.Config.Nodes];
        Address = new([new Uri($"http://{name}")], new Guid(name[0], 0, 0, 0, 0, 0, 0, 0, 0, 0, 1));
        _trace = trace is null ? null : line => trace($"{name,-7}{line}");
        Cluster = NewCluster(run, recording, startsWithData: false);
    }

    /// <summary>Occurs when a node has published a state.</summary>
    public event Action<GroupReplica, SiteNode, GroupHead>? Published;

    public string Name { get; }

    public ClusterAddress Address { get; }

    public SimulatedCluster Cluster { get; private set; }

    /// <summary>Gets when the disks were last replaced; 0 if never.</summary>
    public long ReplacedAt { get; private set; }

    /// <summary>Gets the newest link state that any node has applied.</summary>
    public GeoState State { get; private set; } = GeoState.None;

    /// <summary>Gets the live nodes. A node whose start failed has no replica, and is left out.</summary>
    public IEnumerable<SiteNode> Running =>
        _nodes.OfType<SiteNode>().Where(node => !node.Process.IsGone && node.Process.Replicas.Find(0) is not null);

    public SiteNode? Leader => Cluster.Groups[0].Leader is { } leader ? _nodes[leader.Number - 1] : null;

    /// <summary>Picks the leader with some probability, otherwise any node; null if that is down.</summary>
    public SiteNode? Pick(double leaderChance) => _world.Random.Chance(leaderChance) && Leader is { } leader ? leader
        : _nodes[_world.Random.Below(_nodes.Length)] is { Process.IsGone: false } node ? node
        : null;

    /// <summary>Gets what a snapshot of all volumes would hold.</summary>
    public SimulatedDisk[] TakeImages() => [.. Cluster.Nodes.Select(node => node.Disk.DurableImage())];

    /// <summary>Ends all nodes for good, and starts the same cluster on other disks; on empty ones for null.</summary>
    public void Replace(IReadOnlyList<SimulatedDisk>? disks)
    {
        SimulatedCluster old = Cluster;
        old.Injector.HealAll();
        foreach (SimulatedNode node in old.Nodes)
        {
            node.Kill();
            node.GiveUp();
        }

        Array.Clear(_nodes);
        (State, ReplacedAt) = (GeoState.None, old.Now);
        SimulationCase run = new(old.Config, FaultPlan.None);
        Cluster = NewCluster(run, recording: null, startsWithData: disks is not null);
        Cluster.Probes.Add(old.Probes);
        foreach (SimulatedNode node in Cluster.Nodes)
        {
            // The number of a start seeds its random bits.
            node.Boots = old.Nodes[node.Number - 1].Boots + 1;
            if (disks is not null)
            {
                node.Disk.StartFrom(disks[node.Number - 1]);
            }

            node.StartAt(old.Now + (_world.Random.Between(1, 1_500) * GeoWorld.Millisecond));
        }
    }

    public override string ToString() => $"{Name}: " + string.Join(
        "; ", Running.Select(node => node.Links.Status).Select(status =>
            $"{status.Role} in epoch {status.Epoch} at revision {status.Revision} "
            + string.Concat(status.Links.Select(link => link.Error))));

    private SimulatedCluster NewCluster(SimulationCase run, RunRecording? recording, bool startsWithData) => new(
        run,
        run.Config.Subject == SubjectKind.Streams
            ? new LogSubject { Links = EnvironmentOf, Opened = Attach }
            : new KeyValueSubject { Opened = Attach },
        _trace, recording, _world.Timeline)
    {
        StartsWithData = startsWithData,
    };

    private LinkEnvironment EnvironmentOf(NodeProcess process) => new(
        Address.ClusterId,
        new SimulatedLinkTransport(_world, this, process),
        _world.Random.Below(long.MaxValue),
        NullLogger.Instance)
    {
        Spawn = loops => _world.RunAsync(process, loops),
        ClockDrift = Cluster.Config.ClockDriftMax,
        WriteTimeout = TimeSpan.FromMilliseconds(Cluster.Config.WriteTimeoutMilliseconds),
        ReadTimeout = TimeSpan.FromMilliseconds(Cluster.Config.ReadTimeoutMilliseconds),
    };

    private void Attach(GroupReplica replica, KeyValueStore store, KvStateMachine machine)
    {
        LinkedGroup links = store.AttachLinks(EnvironmentOf(replica.Process), CancellationToken.None)!;
        machine.Published += Register(replica, new(replica.Process, machine, links) { Store = store });
        links.Published();
    }

    private void Attach(GroupReplica replica, ReplicatedLog log, LogStateMachine machine, LinkedGroup links)
    {
        machine.Published += Register(replica, new(replica.Process, machine, links) { Log = log });
        links.Published();
    }

    // Returns what the node must call after each publication.
    private Action Register(GroupReplica replica, SiteNode node)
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

    private void Observe(GroupReplica replica, SiteNode node, GroupHead? last, GroupHead head)
    {
        if (node.IsStore && head.HasData && (head.Revision != last?.Revision || head.HistoryId != last.HistoryId))
        {
            _world.Prefixes.Published(this, replica, node, head);
        }

        if (last is { Progress.Seed: null } && head is { Geo.Role: GeoRole.Standby, HasData: true, Progress.Seed: { } })
        {
            Cluster.Probes.Reached(Probe.StandbyReseeded);
        }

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
            (GeoRole.Standby, GeoRole.Primary) when _world.Mode == FailoverMode.Forced
                && _world.Find(GeoRole.Primary)?.Leader is not null => Probe.FailedOverFromLivePrimary,
            _ => null,
        };
        State = head.Geo;
        Cluster.Write($"link state {State.Version}: {State.Role} in epoch {State.Epoch} at revision {head.Revision}");
        if (change is { } probe)
        {
            Cluster.Probes.Reached(probe);
        }

        if (State.Role == GeoRole.Fenced && _world.Mode == FailoverMode.None)
        {
            Cluster.Violate("geo-switchover", $"{Name} is fenced, although there was no failover");
        }
    }
}
