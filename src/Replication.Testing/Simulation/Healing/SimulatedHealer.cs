using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Healing;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Transport;

namespace Replication.Testing.Simulation.Healing;

/// <summary>Steps the production <see cref="Healer"/> in a simulated process, and shows its actions to the oracle.
/// </summary>
internal sealed class SimulatedHealer : IHealingNode, ILogger
{
    private const long Millisecond = 1_000_000;
    private readonly NodeProcess _process;
    private readonly Healer _healer;

    private SimulatedHealer(NodeProcess process)
    {
        _process = process;
        SimulationConfig config = Cluster.Config;
        HealingSettings settings = new(
            config.SelfHealing == SelfHealingMode.DryRun,
            TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds),
            TimeSpan.FromMilliseconds(config.ReplaceVoterAfterMilliseconds),
            TimeSpan.FromMilliseconds(config.MoveLeaderAfterMilliseconds));
        _healer = new Healer(this, settings, this);
        SimulatedCallback.After(process, Millisecond, Step);
    }

    public NodeId Id => new(_process.Node.Number);

    public IEnumerable<GroupId> Groups => _process.Replicas.Select(replica => replica.Of.Id);

    public ITransport Transport => _process;

    public bool IsDiskFull => _process.Executor.Turn.IsDiskFull;

    private SimulatedCluster Cluster => _process.Node.Cluster;

    public static SimulatedHealer? StartIfEnabled(NodeProcess process) =>
        process.Node.Cluster.Config.SelfHealing == SelfHealingMode.Off ? null : new SimulatedHealer(process);

    public void Received(NodeId from, PeerMessage message)
    {
        Cluster.Healing.Delivered(from.Value, Id.Value);
        _healer.Heard(from);
        if (message is HealthReport report)
        {
            _healer.Received(from, report);
        }
    }

    public FlushSummary ReadFlushes(Instant now) => _process.Executor.Turn.Disk.Flushes.Read(now);

    public GroupStatus? StatusOf(GroupId group) => _process.Replicas.Find(Cluster.Group(group).Index)?.Group.Status;

    public bool AllowsPlacement(string group, NodeId peer) => peer.Value != Cluster.Config.ExcludedNode;

    public string? GroupThatNeeds(NodeId peer) => _process.Mover?.Agent.View().GroupThatNeeds(peer);

    public void Propose(GroupId group, Proposal proposal)
    {
        Cluster.Healing.Replacing(_process.Node, Cluster.Group(group), MembershipRequest.TryRead(proposal.Payload)!);
        proposal.Group = ReplicaOf(group);
        _process.Home.Post(proposal);
    }

    public void TransferLeadership(GroupId group, NodeId target)
    {
        Cluster.Healing.Moving(_process.Node, Cluster.Group(group), target.Value);
        Cluster.Group(group).Oracle.TransferAsked(Id.Value);
        _process.Home.Post(new TransferCommand(ReplicaOf(group), target));
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        string line = formatter(state, exception);
        Cluster.Write($"{Id} logs {eventId.Id}: {line}");
        Probe? probe = eventId.Id switch
        {
            5301 when line.Contains("slow node", StringComparison.Ordinal) => Probe.SlowLeaderMoved,
            5301 when line.Contains("for balance", StringComparison.Ordinal) => Probe.LeaderBalanced,
            5302 when line.Contains("replace", StringComparison.Ordinal) => Probe.VoterReplaced,
            5304 => Probe.HealingDryRun,
            5305 => Probe.HealingBlocked,
            _ => null,
        };
        if (probe is { } reached)
        {
            Cluster.Probes.Reached(reached);
        }
    }

    private ReplicaGroup ReplicaOf(GroupId group) => _process.Replicas[Cluster.Group(group).Index].Group;

    private void Step()
    {
        try
        {
            Instant next = _healer.Step(_process.Node.Clock.Now(Cluster.Now));
            SimulatedCallback.After(_process, _process.Node.Clock.TrueTime(next) - Cluster.Now + Millisecond, Step);
        }
        catch (Exception error)
        {
            Cluster.Violate("unexpected-error", $"self-healing on node {Id}: {error}", error);
        }
    }
}
