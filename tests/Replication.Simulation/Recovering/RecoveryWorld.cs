using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Invariants;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Simulation.Recovering;

/// <summary>The nodes, network and clock of a <see cref="LostNodesRun"/>. All nodes take a step in each tick.</summary>
/// <remarks>A <see cref="SimulatedCluster"/> cannot run a recovery: its oracles hold that nothing committed is lost.
/// </remarks>
internal sealed class RecoveryWorld
{
    public const int TickMilliseconds = 20;
    public const int MaxDelayMilliseconds = 600;

    private readonly PriorityQueue<(NodeId From, NodeId To, PeerMessage Message), (long, long)> _flights = new();
    private readonly Action<string>? _trace;
    private StateHash _hash;

    public RecoveryWorld(SimulationConfig config, Action<string>? trace)
    {
        (Config, _trace, Random) = (config, trace, new RandomStream(config.Seed, RandomPurpose.Placement, 61));
        int voters = config.Nodes < 5 || Random.Chance(0.4) ? 3 : 5;
        Members = new(Enumerable.Range(1, config.Nodes).Select(id => new RaftMember(
            new(id),
            Role: id > voters ? MemberRole.Learner : id > config.Witnesses ? MemberRole.Voter : MemberRole.Witness)));
        Catalog = GroupRecord.OfCatalog(new(1), Members);
        Oracle = new RecoveryOracle(this);
        Returns = new ReturnOracle(this);
        Nodes = [.. Members.Members.Select(member => new RecoveryNode(this, member))];
    }

    public SimulationConfig Config { get; }

    public RandomStream Random { get; }

    public Membership Members { get; }

    public GroupRecord Catalog { get; }

    public RecoveryOracle Oracle { get; }

    public ReturnOracle Returns { get; }

    public IReadOnlyList<RecoveryNode> Nodes { get; }

    public IEnumerable<RecoveryNode> Survivors => Nodes.Where(node => !node.IsLost);

    public IEnumerable<RecoveryProcess> Running => Nodes.Select(node => node.Process).OfType<RecoveryProcess>();

    public long Milliseconds { get; private set; }

    public Instant Now => new(Milliseconds * 1_000_000);

    public long Messages { get; private set; }

    public ulong Hash => _hash.Value;

    public bool IsTraced => _trace is not null;

    public SimulationViolation? Violation { get; private set; }

    /// <summary>Gets or sets whether messages are lost, delayed and doubled.</summary>
    public bool HasMessageFaults { get; set; }

    /// <summary>Gets or sets how many more times a node may lose power.</summary>
    public int CrashesLeft { get; set; }

    public bool IsWriting { get; set; } = true;

    /// <summary>Gets the replicas that receive nothing, by node and group id.</summary>
    public HashSet<(NodeId Node, long Group)> Lagging { get; } = [];

    /// <summary>Gets or sets whether nodes save the catalog's state.</summary>
    public bool SavesRecords { get; set; } = true;

    public T Pick<T>(IEnumerable<T> items) => items.ElementAt(Random.Below(items.Count()));

    public void Write(string line) => _trace?.Invoke($"{Milliseconds,8} {line}");

    public void Violate(string rule, string detail, Exception? error = null) =>
        Violation ??= new SimulationViolation(rule, detail, Now.Nanoseconds, error?.GetType().Name);

    public void Send(NodeId from, NodeId to, PeerMessage message)
    {
        int copies = HasMessageFaults && Random.Chance(0.04) ? 2 * Random.Below(2) : 1;
        for (; copies > 0 && !Lagging.Contains((to, message.Group.Value)); copies--)
        {
            long delay = HasMessageFaults && Random.Chance(0.04) ? Random.Below(MaxDelayMilliseconds) : 0;
            _flights.Enqueue((from, to, message), (Milliseconds + delay, ++Messages));
            _hash.Add((Milliseconds << 24) + (message.SizeBytes << 8) + (from.Value << 4) + to.Value);
        }
    }

    /// <summary>Runs until a condition holds, and returns false if the time ends or a rule is broken first.</summary>
    public bool Run(long milliseconds, Func<bool>? condition = null)
    {
        for (long end = Milliseconds + milliseconds; Violation is null && Milliseconds < end;)
        {
            if (condition?.Invoke() == true)
            {
                return true;
            }

            Milliseconds += TickMilliseconds;
            while (_flights.TryPeek(out var flight, out (long At, long) due) && due.At < Milliseconds)
            {
                _flights.Dequeue();
                Nodes.ElementAtOrDefault(flight.To.Value - 1)?.Process?.Receive(flight.From, flight.Message);
            }

            foreach (RecoveryNode node in Nodes)
            {
                node.Step();
            }

            Oracle.CheckVoters();
            Returns.CheckHolds();
        }

        return false;
    }
}
