using Microsoft.Extensions.Logging.Abstractions;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Kv.Machine;
using Replication.Log.Machine;
using Replication.Simulation.Subjects;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Links;

/// <summary>A simulated cluster whose nodes run the production link code.</summary>
internal sealed class Site
{
    private readonly GeoWorld _world;
    private readonly Action<string>? _trace;

    public Site(GeoWorld world, string name, SimulationCase run, Action<string>? trace, RunRecording? recording)
    {
        (_world, Name) = (world, name);
        Groups = [.. Enumerable.Range(0, run.Config.Groups).Select(at => new SiteGroup(world, this, at, run.Config))];
        Address = new([new Uri($"http://{name}")], new Guid(name[0], 0, 0, 0, 0, 0, 0, 0, 0, 0, 1));
        _trace = trace is null ? null : line => trace($"{name,-7}{line}");
        Cluster = NewCluster(run, recording, startsWithData: false);
    }

    public string Name { get; }

    public ClusterAddress Address { get; }

    public SimulatedCluster Cluster { get; private set; }

    /// <summary>Gets when the disks were last replaced; 0 if never.</summary>
    public long ReplacedAt { get; private set; }

    /// <summary>Gets the groups. The members below stand for the first, which most runs have alone.</summary>
    public IReadOnlyList<SiteGroup> Groups { get; }

    public GeoState State => Groups[0].State;

    public IEnumerable<SiteNode> Running => Groups[0].Running;

    public SiteNode? Leader => Groups[0].Leader;

    /// <summary>Gets or sets what makes the site one end of a standby cluster; null for none.</summary>
    public StandbySite? Standby { get; set; }

    public SiteNode? Pick(double leaderChance) => Groups[0].Pick(leaderChance);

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

        Groups[0].Forget();
        ReplacedAt = old.Now;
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

    public override string ToString() => $"{Name}: {Groups[0]}";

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
        LinkEnvironment environment = EnvironmentOf(replica.Process);
        LinkedGroup links = store.AttachLinks(Standby?.Join(replica, environment) ?? environment, default)!;
        SiteNode node = new(replica.Process, machine, links) { Store = store };
        machine.Published += Groups[replica.Of.Index].Register(replica, node);
        links.Published();
        Standby?.Opened(replica, node);
    }

    private void Attach(GroupReplica replica, ReplicatedLog log, LogStateMachine machine, LinkedGroup links)
    {
        machine.Published += Groups[0].Register(replica, new(replica.Process, machine, links) { Log = log });
        links.Published();
    }
}
