using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Declaring;
using Replication.Testing.Simulation.Encrypting;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Healing;
using Replication.Testing.Simulation.Invariants;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Pages;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Repair;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Testing.Simulation;

/// <summary>A whole cluster with its network, disks, clocks and clients, in one thread and in virtual time.</summary>
internal sealed class SimulatedCluster
{
    private readonly Timeline _timeline;
    private readonly SchedulingPolicy _policy;
    private readonly int _firstTimer;

    public SimulatedCluster(
        SimulationCase run, SimulationSubject subject, Action<string>? trace, RunRecording? recording,
        Timeline? timeline = null)
    {
        SimulationConfig config = run.Config;
        Config = config;
        ChangesMembers = run.Plan.Faults.Any(fault => FaultPlanner.ClassOf(fault.Kind) == FaultClasses.Members)
            || config.Spares > 0 || config.IsPlaced;
        _timeline = timeline ?? new Timeline(config.Nodes);
        _firstTimer = _timeline.ReserveTimers(config.Nodes);
        Subject = subject;
        Trace = trace;
        Recording = recording;
        _policy = new SchedulingPolicy(
            config.Scheduling, config.SchedulingDepth, config.Nodes, new RandomStream(config.Seed,
                RandomPurpose.Schedule));
        Founders = new Membership([.. Enumerable.Range(1, config.Nodes).Select(node => NewMember(config, node))]);
        Groups = new SimulatedGroup[config.Groups + (config.IsPlaced ? 1 : 0)];
        for (int i = 0; i < Groups.Length; i++)
        {
            Groups[i] = new SimulatedGroup(this, i);
        }

        Network = new SimulatedNetwork(this);
        Nodes = [.. Enumerable.Range(1, config.Nodes).Select(id => new SimulatedNode(this, id))];
        Workload = subject.CreateWorkload(this, run.Calls);
        Injector = new FaultInjector(this, run.Plan);
        Upgrade = new ClusterUpgrade(this);
        Healing = new HealingOracle(this, run.Plan);
        Repairs = new RepairOracle(this);
        Placement = config.IsPlaced ? new PlacementOracle(this) : null;
        Deployments = config is { Declares: true, ChangesNodes: true } ? new Deployments(this) : null;
    }

    /// <summary>Gets a node as it belongs to the groups.</summary>
    public static RaftMember NewMember(SimulationConfig config, int node) => new(
        new NodeId(node), config.PriorityOf(node), config.IsWitness(node) ? MemberRole.Witness : MemberRole.Voter,
        Region: config.RegionOf(node));

    public SimulationConfig Config { get; }

    public SimulatedEncryption Encryption => field ??= new(this);

    /// <summary>Gets whether the plan changes members; the settings of a shrunk run need not tell.</summary>
    public bool ChangesMembers { get; }

    /// <summary>Gets whether the disks come from another cluster. The Raft oracles have not seen those logs being
    /// written, and check nothing.</summary>
    public bool StartsWithData { get; init; }

    /// <summary>Gets what the nodes run and the clients ask.</summary>
    public SimulationSubject Subject { get; }

    public Membership Founders { get; }

    public SimulatedNetwork Network { get; }

    /// <summary>Gets the nodes; node i is at place i - 1.</summary>
    public IReadOnlyList<SimulatedNode> Nodes { get; }

    public ClientWorkload Workload { get; }

    public FaultInjector Injector { get; }

    public ClusterUpgrade Upgrade { get; }

    public HealingOracle Healing { get; }

    public RepairOracle Repairs { get; }

    /// <summary>Gets what watches over moves; null if every node hosts every group.</summary>
    public PlacementOracle? Placement { get; }

    /// <summary>Gets what declares groups; null if the unplaced ones exist from the start.</summary>
    public Deployments? Deployments { get; }

    /// <summary>Gets the groups. If they are placed, the last one is the catalog.</summary>
    public SimulatedGroup[] Groups { get; }

    /// <summary>Gets the first violation; null as long as there is none.</summary>
    public SimulationViolation? Violation => _timeline.Violation;

    public ProbeCounts Probes { get; } = new();

    /// <summary>Gets true time in nanoseconds since the start of the run.</summary>
    public long Now => _timeline.Now;

    /// <summary>Gets how many events have happened.</summary>
    public long EventCount => _timeline.EventCount;

    /// <summary>Gets the hash over everything so far.</summary>
    public ulong Hash => _timeline.Hash;

    /// <summary>Gets where lines about what happens go; null if nobody reads them.</summary>
    public Action<string>? Trace { get; }

    /// <summary>Gets what takes down what happens, for a picture; null if nobody looks at one.</summary>
    public RunRecording? Recording { get; }

    /// <summary>Has an event happen to an actor; the schedule may put it later.</summary>
    public void Schedule(SimulationActor actor, long time, int kind, long argument = 0, object? payload = null)
    {
        if (time == long.MaxValue)
        {
            return;
        }

        time = Math.Max(time, Now);
        ulong tiebreak = _policy.Place(actor, ref time);
        _timeline.Events.Add(time, tiebreak, actor, kind, argument, payload);
    }

    /// <summary>Has a node's turn come at a moment, instead of when it was to come before.</summary>
    public void ScheduleTurn(SimulatedNode node, long time, int kind, long argument)
    {
        time = Math.Max(time, Now);
        ulong tiebreak = _policy.Place(node, ref time);
        _timeline.Events.SetTimer(_firstTimer + node.Number - 1, time, tiebreak, node, kind, argument);
    }

    /// <summary>Mixes something that happened into the hash.</summary>
    public void Note(ulong number) => _timeline.Note(number);

    public SimulatedNode Node(NodeId id) => Nodes[id.Value - 1];

    /// <summary>Gets the group that a message or a record is of.</summary>
    public SimulatedGroup Group(GroupId id)
    {
        foreach (SimulatedGroup group in Groups)
        {
            if (group.Id == id)
            {
                return group;
            }
        }

        throw new InvalidOperationException($"No node hosts a group {id}.");
    }

    /// <summary>Gets what a line says of the group that it is about; nothing if there is only one.</summary>
    public string Suffix(SimulatedGroup group) => Groups.Length > 1 ? $" ({group.Name})" : string.Empty;

    /// <summary>Notes that a rule was broken: the first one ends the run.</summary>
    public void Violate(string rule, string detail, Exception? error = null)
    {
        if (Violation is null)
        {
            _timeline.Violation = new SimulationViolation(rule, detail, Now, error?.GetType().Name);
            Write($"VIOLATION {Violation}");
        }
    }

    public void Write(string line) =>
        Trace?.Invoke(string.Create(System.Globalization.CultureInfo.InvariantCulture, $"{Now / 1e6,12:0.000} {line}"));

    /// <summary>Runs events up to a moment, or until a condition holds or a rule is broken.</summary>
    /// <returns>Whether the condition came to hold.</returns>
    public bool RunUntil(long end, Func<bool>? condition = null) => _timeline.RunUntil(end, condition);
}
