using Microsoft.Extensions.Logging;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Diagnostics;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Placement.Stepped;

/// <summary>Runs real placement agents over models of the groups, so that a test can force one order of events. The
/// simulator runs them over real groups.</summary>
internal sealed class ModelCluster : ILogger
{
    public const int TicksPerInterval = 10;
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    public static readonly PlacementSettings Manual = new(Interval, 20 * Interval, 5 * Interval);
    private readonly Queue<(NodeId From, NodeId To, PlacementMessage Message)> _network = [];

    public ModelCluster(int nodes)
    {
        Nodes = [.. Enumerable.Range(1, nodes).Select(id => new ModelNode(this, new NodeId(id)))];
        Catalog = new ModelGroup(this, default, new Membership(Nodes.Select(node => new RaftMember(node.Id))));
    }

    public PlacementSettings Settings { get; init; } = Manual;

    /// <summary>Gets whether self-healing sees the placed groups, and its reports arrive.</summary>
    public bool HealsLeaders { get; init; }

    public ReplicationMetrics? Metrics { get; init; }

    public ModelNode[] Nodes { get; }

    public ModelGroup Catalog { get; }

    public List<ModelGroup> Groups { get; } = [];

    public PlacementState State { get; set; } = PlacementState.Empty;

    /// <summary>Gets the commands that are proposed and not yet applied.</summary>
    public List<PlacementCommand> Commands { get; } = [];

    public Func<PlacementCommand, bool> Delays { get; set; } = _ => false;

    public List<int> Events { get; } = [];

    public Instant Now { get; set; }

    public int Sent { get; private set; }

    public IEnumerable<(NodeId From, NodeId To, PlacementMessage Message)> InFlight => _network;

    /// <summary>Gets whether nothing moves, and the catalog, the groups and the running nodes' disks agree.</summary>
    public bool IsSettled => !State.Moving.Any() && !State.IsRebalancing && State.Unspread.IsEmpty
        && State.Groups.All(group => this[group.Id].Members.Members.Select(each => each.Id).SequenceEqual(group.Nodes))
        && Nodes.All(node => !node.IsUp || node.ReplicaCount == State.ReplicasOn(node.Id));

    public ModelNode this[int node] => Nodes[node - 1];

    public ModelGroup this[GroupId group] => group == default ? Catalog : Groups[(int)group.Value - 1];

    public ModelGroup Add(string name, int replicas, params int[] nodes)
    {
        NodeId[] ids = [.. nodes.Order().Select(node => new NodeId(node))];
        ModelGroup group = new(this, new(Groups.Count + 1), new(ids.Select(id => Catalog.Members.Find(id)!.Value)));
        Groups.Add(group);
        State = State.Add(new PlacedGroup(group.Id, name, replicas, ids));
        return group;
    }

    /// <summary>Creates a store on nodes 1 to 3, and returns its first partition.</summary>
    public ModelGroup Create(int partitions = 1)
    {
        ModelGroup[] groups = [.. PartitionName.GroupsOf("orders", partitions).Select(name => Add(name, 3, 1, 2, 3))];
        Settle();
        return groups[0];
    }

    public void Apply(PlacementCommand command) => State = State.Apply(command);

    public void Move(ModelGroup group, int from, int to) => Apply(new StartMoves(
        State.Decisions,
        [new(new PlannedMove(group.Id, new(from), new(to), MoveCause.Balance), State.Find(group.Id)!.Generation)]));

    public void Send(NodeId from, NodeId to, PlacementMessage message)
    {
        Sent++;
        _network.Enqueue((from, to, message));
    }

    public void Run(int intervals)
    {
        for (int tick = 0; tick < intervals * TicksPerInterval; tick++)
        {
            Tick();
        }
    }

    public void Settle(int intervals = 20) => RunUntil(() => IsSettled, intervals);

    public void RunUntil(Func<bool> isDone, int intervals = 20)
    {
        for (int tick = 0; !isDone(); tick++)
        {
            if (tick == intervals * TicksPerInterval)
            {
                Assert.Fail($"Not done after {intervals} intervals. Moving: {string.Join("; ", State.Moving)}");
            }

            Tick();
        }
    }

    public void Tick()
    {
        Now += Interval / TicksPerInterval;
        ILookup<bool, PlacementCommand> isDelayed = Commands.ToLookup(Delays);
        Commands.Clear();
        Commands.AddRange(isDelayed[true]);
        isDelayed[false].ToList().ForEach(Apply);
        Catalog.Step();
        Groups.ForEach(group => group.Step());
        foreach (PlacedGroup group in State.Groups)
        {
            Assert.True(
                this[group.Id].Members.Members.All(member => group.IsOn(member.Id)),
                "A group has a member that the catalog tells to free its replica.");
        }

        StepNodes();
    }

    public void StepNodes()
    {
        for (int left = _network.Count; left > 0; left--)
        {
            (NodeId from, NodeId to, PlacementMessage message) = _network.Dequeue();
            if (this[to.Value] is { IsUp: true, IsDeaf: false } receiver)
            {
                receiver.Agent.Received(from, message);
            }
        }

        foreach (ModelNode node in Nodes.Where(node => node.IsUp))
        {
            if (!node.IsDeaf && Catalog.Members.Find(node.Id) is { } member)
            {
                node.CatalogStatus = Catalog.StatusOn(node.Id);
                node.State = member.HoldsData ? State : node.State;
            }

            node.UpAt = Now;
            Assert.True(node.Agent.Step(Now) > Now);
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) => Events.Add(eventId.Id);
}
