using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;
using Replication.Transport;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Steps the production <see cref="PlacementAgent"/> in a simulated process, and shows its actions to the
/// oracles.</summary>
internal sealed class SimulatedController : IPlacementNode, ILogger
{
    private const long WakeNanoseconds = 100_000;
    private const double CrashChance = 0.04;
    private readonly NodeProcess _process;
    private readonly Queue<(NodeId From, PlacementMessage Message)> _inbox = new();
    private (GroupId Group, GroupStatus? Status, long Until) _stall;
    private long _stepAt = long.MaxValue;

    // Self-healing logs an action just before it starts it.
    private bool _isHealing;

    public SimulatedController(NodeProcess process, IFileSystem files)
    {
        _process = process;
        SimulationConfig config = Cluster.Config;
        PlacementSettings settings = new(
            TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds),
            TimeSpan.FromMilliseconds(config.ReplaceVoterAfterMilliseconds),
            TimeSpan.FromMilliseconds(config.MoveLeaderAfterMilliseconds))
        {
            IsAutomatic = config.SelfHealing == SelfHealingMode.On,
            IsDryRun = config.SelfHealing == SelfHealingMode.DryRun,
            MaxMoves = config.MaxConcurrentMoves,
            CommitRuleOf = _ => config.CommitRule,
            RefillAfter = TimeSpan.FromSeconds(10),
        };
        Catalog = process.Replicas[Cluster.Groups[^1].Index].Subject as SimulatedCatalog;
        Replicas = new PlacedReplicas(process, files);
        Agent = new PlacementAgent(this, settings, this);
        Replicas.Changed += Wake;
        Catalog?.Catalog.Changed = () =>
        {
            Cluster.Placement!.Applied(Catalog.Catalog);
            Cluster.Deployments?.Applied(Catalog.Catalog.State);
            Wake();
        };
        Wake();
    }

    public PlacementAgent Agent { get; }

    public SimulatedCatalog? Catalog { get; }

    public PlacedReplicas Replicas { get; }

    public NodeId Id => new(_process.Node.Number);

    public ITransport Transport => _process;

    public bool IsDiskFull => _process.Executor.Turn.IsDiskFull;

    public int RefusedCopies => _process.Executor.Turn.Disk.RefusedCopies;

    public long? FreeBytes => _process.Executor.Turn.Disk.AvailableBytes is >= 0 and long free
        ? free - Cluster.Config.DiskReserveBytes
        : null;

    public int GroupCount => Cluster.Groups.Count(group => ReplicaOf(group.Id) is not null);

    public int ReplicaCount => Replicas.Count;

    public PlacementState State => Catalog?.Catalog.Placement ?? PlacementState.Empty;

    public GroupStatus? CatalogStatus => Catalog is null ? null : StatusOf(CatalogId);

    public GroupId CatalogId => Catalog is null ? default : Cluster.Groups[^1].Id;

    public IEnumerable<GroupId> Groups => _process.Replicas.Select(replica => replica.Of.Id);

    public IEnumerable<NodeId> Peers => _process.Replicas.Select(replica => replica.Group.Raft.Membership)
        .Where(members => members.Find(Id) is not null).SelectMany(members => members.Ids());

    private SimulatedCluster Cluster => _process.Node.Cluster;

    public void Received(NodeId from, PeerMessage message)
    {
        if (Cluster.Config.SelfHealing != SelfHealingMode.Off)
        {
            Cluster.Healing.Delivered(from.Value, Id.Value);
            Agent.Heard(from, message as HealthReport);
        }

        if (message is CatalogMessage report)
        {
            _process.Recorder!.Received(from, report);
        }
        else if (message is PlacementMessage placement)
        {
            _inbox.Enqueue((from, placement));
            Wake();
        }
    }

    public void MembersChanged(GroupId group)
    {
        Agent.MembersChanged(group);
        Wake();
    }

    public FlushSummary ReadFlushes(Instant now) => _process.Executor.Turn.Disk.Flushes.Read(now);

    public bool IsDormant(UnplacedGroup group) => Cluster.Deployments is null && ReplicaOf(group.Id) is null;

    /// <summary>Models a host on which one group's executor hangs while the catalog's runs. The replica exchanges no
    /// messages and is not freed, and the agent keeps seeing its last status.</summary>
    public void Stall(GroupId group, long nanoseconds) => _stall = (group, StatusOf(group), Cluster.Now + nanoseconds);

    public bool IsStalled(GroupId group) =>
        _stall.Group == group && Cluster.Now < _stall.Until && !Cluster.Workload.IsStopped;

    public GroupStatus? StatusOf(GroupId group) => IsStalled(group) ? _stall.Status : ReplicaOf(group)?.Status;

    public ReplicaRecord RecordOf(GroupId group) =>
        Replicas.RecordOf(group) is { } record ? new(record.Generation, record.HasReplica) : default;

    public bool AllowsPlacement(string store, NodeId node) => node.Value != Cluster.Config.ExcludedNode;

    public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands)
    {
        if (_isHealing && commands.OfType<ChangeNodes>().FirstOrDefault() is { } change
            && change.Nodes.Any(node => node is { State: NodeState.Leaving }) && change.Evicted.IsNone)
        {
            Roster roster = Agent.State.Roster;
            Membership nodes = new(roster.Apply(change).ActiveMembers().Members, roster.ActiveMembers().Members);
            Cluster.Healing.Replacing(_process.Node, Cluster.Groups[^1], nodes);
        }

        Catalog!.Propose(CatalogMachine.CommandOf(commands));
        if (commands.OfType<RosterCommand>().Any())
        {
            Replicas.MayCrash(CrashChance);
        }
    }

    public void Propose(GroupId group, Proposal proposal)
    {
        Membership change = MembershipRequest.TryRead(proposal.Payload)!;
        if (Agent.State.Roster.Find(group) is not null || (group == CatalogId && Agent.State.HasRecord))
        {
            Cluster.Placement!.Roster.Changing(Cluster.Group(group), change);
            Replicas.MayCrash(CrashChance);
        }
        else if (StatusOf(group) is { IsPlaced: false })
        {
            Cluster.Healing.Replacing(_process.Node, Cluster.Group(group), change);
        }

        if (ReplicaOf(group) is { } replica)
        {
            proposal.Group = replica;
            _process.Home.Post(proposal);
        }
    }

    public void TransferLeadership(GroupId group, NodeId target)
    {
        if (_isHealing)
        {
            Cluster.Healing.Moving(_process.Node, Cluster.Group(group), target.Value);
        }

        if (ReplicaOf(group) is { } replica)
        {
            Cluster.Group(group).Oracle.TransferAsked(Id.Value);
            _process.Home.Post(new TransferCommand(replica, target));
        }
    }

    public void Found(PlacedGroup group)
    {
        if (Listed(group) is { } record)
        {
            Replicas.Place(record with { Generation = PlacedGroup.FirstGeneration });
        }
    }

    public void Adopt(PlacedGroup group) => Replicas.Adopt(group.Id);

    public void Join(PlacedGroup group)
    {
        if (Listed(group) is { } record)
        {
            Replicas.Place(
                record with { Generation = group.Generation, Founders = null, AbsentAt = group.SettledAt.Index });
        }
    }

    public void Free(PlacedGroup group)
    {
        if (!IsStalled(group.Id))
        {
            Replicas.Free(group);
        }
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
        _isHealing |= eventId.Id == 5301;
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

    private GroupRecord? Listed(PlacedGroup group) =>
        Catalog!.Catalog.State.Groups.GetValueOrDefault(group.Name)?.Group;

    private ReplicaGroup? ReplicaOf(GroupId group) => _process.Replicas.Find(Cluster.Group(group).Index)?.Group;

    private void Wake() => StepAfter(Cluster.Now);

    private void StepAfter(long time)
    {
        long at = Math.Max(time, Cluster.Now) + WakeNanoseconds;
        if (at < _stepAt)
        {
            _stepAt = at;
            SimulatedCallback.After(_process, at - Cluster.Now, () => Step(at));
        }
    }

    private void Step(long plannedAt)
    {
        if (plannedAt != _stepAt)
        {
            return;
        }

        _stepAt = long.MaxValue;
        try
        {
            while (_inbox.TryDequeue(out (NodeId From, PlacementMessage Message) next))
            {
                Agent.Received(next.From, next.Message);
            }

            StepAfter(_process.Node.Clock.TrueTime(Agent.Step(_process.Node.Clock.Now(Cluster.Now))));
            _isHealing = false;
        }
        catch (Exception error)
        {
            Cluster.Violate("unexpected-error", $"the controller on node {Id}: {error}", error);
        }
    }
}
