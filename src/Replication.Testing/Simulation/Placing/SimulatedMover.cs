using Microsoft.Extensions.Logging;
using Replication.Catalog;
using Replication.Groups;
using Replication.Groups.Proposals;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Placement;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Testing.Simulation.Nodes;
using Replication.Transport;

namespace Replication.Testing.Simulation.Placing;

/// <summary>Steps the production <see cref="PlacementAgent"/> in a simulated process.</summary>
internal sealed class SimulatedMover : IPlacementNode, ILogger
{
    private const long WakeNanoseconds = 100_000;
    private readonly NodeProcess _process;
    private readonly Queue<(NodeId From, PlacementMessage Message)> _inbox = new();
    private (GroupId Group, GroupStatus? Status, long Until) _stall;
    private long _stepAt = long.MaxValue;

    public SimulatedMover(NodeProcess process, IFileSystem files)
    {
        _process = process;
        SimulationConfig config = Cluster.Config;
        PlacementSettings settings = new(
            TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds),
            TimeSpan.FromMilliseconds(config.ReplaceVoterAfterMilliseconds),
            TimeSpan.FromMilliseconds(config.MoveLeaderAfterMilliseconds))
        {
            IsAutomatic = config.SelfHealing == SelfHealingMode.On,
            MaxMoves = config.MaxConcurrentMoves,
            CommitRuleOf = _ => config.CommitRule,
            RefillAfter = TimeSpan.FromSeconds(10),
        };
        Catalog = (SimulatedCatalog)process.Replicas[Cluster.Groups[^1].Index].Subject;
        Replicas = new PlacedReplicas(process, files);
        Agent = new PlacementAgent(this, settings, this);
        Replicas.Changed += Wake;
        Catalog.Catalog.Changed = () =>
        {
            Cluster.Placement!.Applied(Catalog.Catalog);
            Wake();
        };
        Wake();
    }

    public PlacementAgent Agent { get; }

    public SimulatedCatalog Catalog { get; }

    public PlacedReplicas Replicas { get; }

    public NodeId Id => new(_process.Node.Number);

    public ITransport Transport => _process;

    public bool IsDiskFull => _process.Executor.Turn.IsDiskFull;

    public int RefusedCopies => _process.Executor.Turn.Disk.RefusedCopies;

    public long? FreeBytes =>
        _process.Executor.Turn.Disk.AvailableBytes is >= 0 and long free ? free - Cluster.Config.DiskReserveBytes : null;

    public int GroupCount => Cluster.Groups.Count(group => ReplicaOf(group.Id) is not null);

    public int ReplicaCount => Replicas.Count;

    public PlacementState State => Catalog.Catalog.Placement;

    public GroupStatus? CatalogStatus => StatusOf(Cluster.Groups[^1].Id);

    private SimulatedCluster Cluster => _process.Node.Cluster;

    public void Received(NodeId from, PlacementMessage message)
    {
        _inbox.Enqueue((from, message));
        Wake();
    }

    /// <summary>Models a host on which one group's executor hangs while the catalog's runs. The replica exchanges no
    /// messages and is not freed, and the agent keeps seeing its last status.</summary>
    public void Stall(GroupId group, long nanoseconds) => _stall = (group, StatusOf(group), Cluster.Now + nanoseconds);

    public bool IsStalled(GroupId group) =>
        _stall.Group == group && Cluster.Now < _stall.Until && !Cluster.Workload.IsStopped;

    public GroupStatus? StatusOf(GroupId group) => IsStalled(group) ? _stall.Status : ReplicaOf(group)?.Status;

    public ReplicaRecord RecordOf(GroupId group) =>
        Replicas.RecordOf(group) is { } record ? new(record.Generation, record.HasReplica) : default;

    public bool AllowsPlacement(string store, NodeId node) => node.Value != Cluster.Config.ExcludedNode;

    public void ProposeToCatalog(IReadOnlyList<PlacementCommand> commands) =>
        Catalog.Propose(CatalogMachine.CommandOf(commands));

    public void Propose(GroupId group, Proposal proposal)
    {
        if (ReplicaOf(group) is { } replica)
        {
            proposal.Group = replica;
            _process.Home.Post(proposal);
        }
    }

    public void TransferLeadership(GroupId group, NodeId target)
    {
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

    public bool IsEnabled(LogLevel logLevel) => Cluster.Trace is not null;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) =>
        Cluster.Write($"{Id} logs {eventId.Id}: {formatter(state, exception)}");

    private GroupRecord? Listed(PlacedGroup group) => Catalog.Catalog.State.Groups.GetValueOrDefault(group.Name)?.Group;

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
        }
        catch (Exception error)
        {
            Cluster.Violate("unexpected-error", $"placement on node {Id}: {error}", error);
        }
    }
}
