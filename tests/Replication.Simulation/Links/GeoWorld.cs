using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Links;

/// <summary>Linked clusters, and optionally an arbiter, on one timeline with a network between them.</summary>
internal sealed class GeoWorld
{
    public const string Link = "dr";
    public const long Millisecond = 1_000_000;

    /// <summary>How often sites may get other disks in one run.</summary>
    public const int MaxReplacements = 6;

    /// <summary>Starts the sites. The case is the first primary's; the others derive theirs from its seed.</summary>
    public GeoWorld(SimulationCase run, FailoverMode mode, Action<string>? trace = null, RunRecording? recording = null)
    {
        Mode = mode;
        int replacements = run.Config.HasLinkMishaps ? MaxReplacements : run.Config.Subject == SubjectKind.Mesh ? 1 : 0;
        Timeline = new Timeline((3 + replacements) * run.Config.Nodes);
        Random = new RandomStream(run.Config.Seed, RandomPurpose.Sites);
        Network = new WideAreaNetwork(Random, isNarrow: run.Config.PaddingBytes > 0);
        East = new Site(this, "east", run, trace, recording);
        West = Derive("west", run.Config);
        SimulationConfig third = run.Config with
        {
            // An arbiter is a store, also for a log.
            Subject = mode == FailoverMode.Arbiter ? SubjectKind.Geo : run.Config.Subject,
            Groups = 1,
            ScratchGroups = 0,
            Nodes = Random.Chance(0.3) ? run.Config.Nodes : 1,
            FaultIntervalMilliseconds = 2 * run.Config.FaultIntervalMilliseconds,
        };
        Ends = run.Config.Subject == SubjectKind.Mesh && run.Config.Seed % 3 != 0
            ? [East, West, Derive("north", third)]
            : [East, West];
        Sites = mode == FailoverMode.Arbiter ? [East, West, Derive("arbiter", third)] : Ends;
        TimeSpan lease = TimeSpan.FromMilliseconds(Random.Between(1_500, 3_000));
        Definition = new LinkDefinition(Link, East.Address)
        {
            Target = West.Address,
            Arbiter = Sites is [_, _, var arbiter] ? new(arbiter.Address, arbiter.Cluster.Groups[0].Name, lease) : null,
        };
        foreach (SimulatedNode node in Sites.SelectMany(site => site.Cluster.Nodes))
        {
            node.StartAt(0);
        }

        Site Derive(string name, SimulationConfig config)
        {
            config = config with { Seed = Random.Next() };
            return new Site(this, name, new SimulationCase(config, FaultPlanner.Draw(config)), trace, null);
        }
    }

    public FailoverMode Mode { get; }

    public Timeline Timeline { get; }

    public RandomStream Random { get; }

    public WideAreaNetwork Network { get; }

    public PrefixOracle Prefixes => field ??= new(new RevisionOracle(this));

    /// <summary>Gets when each process sent the last probe that was answered.</summary>
    public Dictionary<NodeProcess, long> AnsweredProbes { get; } = [];

    public Site East { get; }

    public Site West { get; }

    /// <summary>Gets the ends of the link. Only an active-active link can have three.</summary>
    public IReadOnlyList<Site> Ends { get; }

    /// <summary>Gets the ends, followed by the arbiter if there is one.</summary>
    public IReadOnlyList<Site> Sites { get; }

    public LinkDefinition Definition { get; }

    public Site? Find(GeoRole role, int group = 0) =>
        Ends.FirstOrDefault(site => site.Groups[group].State.Role == role);

    public Site OtherEnd(Site site) => site == East ? West : East;

    /// <summary>Advances time, at most until a condition holds, and returns whether it does.</summary>
    public bool RunFor(long milliseconds, Func<bool>? condition = null) =>
        Timeline.RunUntil(Timeline.Now + (milliseconds * Millisecond), condition);

    public void After(long milliseconds, Action action) =>
        SimulatedCallback.After(East.Cluster, milliseconds * Millisecond, action);

    /// <summary>Runs code in a process. Any exception but the library's own is a violation.</summary>
    public async Task RunAsync(NodeProcess process, Func<Task> work)
    {
        try
        {
            await SimulatedCallback.DelayAsync(process, 0).ConfigureAwait(false);
            await work().ConfigureAwait(false);
        }
        catch (ReplicationException error)
        {
            process.Node.Cluster.Write($"{process.Node.Number} fails a call: {error.Message}");
        }
        catch (Exception error)
        {
            East.Cluster.Violate("unexpected-error", $"node {process.Node.Number}: {error}", error);
        }
    }

    public void BeginFaults()
    {
        foreach (Site site in Sites)
        {
            site.Cluster.Injector.Begin();
        }

        Network.FaultRate = Random.LogBetween(1, 30) / 1000.0;
    }

    public void Heal()
    {
        Network.Cuts.Clear();
        (Network.FaultRate, Network.StallsNextDrain) = (0, false);
        foreach (Site site in Sites)
        {
            site.Cluster.Write("heal");
            site.Cluster.Injector.HealAll();
        }
    }

    /// <summary>Sums up the sites. A violation overrides the verdict.</summary>
    public SimulationResult ResultOf(SimulationCase run, Verdict verdict, IReadOnlyList<OperationRecord> operations)
    {
        SimulatedCluster[] clusters = [.. Sites.Select(site => site.Cluster)];
        ProbeCounts probes = new();
        Array.ForEach(clusters, cluster => probes.Add(cluster.Probes));
        return new SimulationResult
        {
            Case = run,
            Violation = Timeline.Violation,
            Verdict = Timeline.Violation is { } violation ? Verdict.Invalid(violation.ToString()) : verdict,
            Hash = Timeline.Hash,
            Events = Timeline.EventCount,
            Nanoseconds = Timeline.Now,
            Probes = probes,
            Effects = clusters.Select(cluster => cluster.Injector.Effects)
                .Aggregate((sum, next) => [.. sum.Zip(next, (left, right) => left + right)]),
            Elections = clusters.Sum(cluster => cluster.Groups[0].Oracle.Elections),
            Operations = operations,
            Waiting = [],
        };
    }
}
