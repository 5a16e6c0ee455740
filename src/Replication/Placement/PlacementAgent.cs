using System.Diagnostics.Metrics;
using MessagePack;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Errors;
using Replication.Groups;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Placement;

/// <summary>A node's part in placement. It keeps the node's replicas, moves the groups that the node leads, and
/// coordinates the cluster while the node leads the catalog. Stepped, with one owner.</summary>
/// <remarks>It stores nothing, and sends nothing in a cluster without placed groups.</remarks>
internal sealed class PlacementAgent
{
    private const int FastPollsPerInterval = 40;
    private const int SlowPollsPerInterval = 6;
    private readonly IPlacementNode _node;
    private readonly PlacementContext _context;
    private readonly ReplicationMetrics? _metrics;
    private readonly StateGossip _gossip;
    private readonly NodeTracker _tracker;
    private readonly LocalReplicas _replicas;
    private readonly LedGroups _led;
    private readonly SortedSet<NodeId> _behind = [];
    private PlacementCoordinator? _coordinator;
    private NodeReport? _report;
    private Instant? _steppedAt;
    private long _version;
    private bool _hasNews;
    private TimeSpan _changedAt;
    private TimeSpan _dueAt;
    private TimeSpan _intervalEndsAt;
    private TimeSpan _reportAt;
    private TimeSpan _warnAt;

    public PlacementAgent(
        IPlacementNode node, PlacementSettings settings, ILogger logger, ReplicationMetrics? metrics = null)
    {
        (_node, _metrics) = (node, metrics);
        _context = new PlacementContext(node, settings, logger);
        _gossip = new StateGossip(_context);
        _tracker = new NodeTracker(_context);
        _replicas = new LocalReplicas(_context);
        _led = new LedGroups(_context);
        metrics?.Observe(
            MetricNames.PlacementMoving, "{move}", "Moves of replicas that are in progress in the cluster.",
            () => Measure(State.Moving.Count(group => !group.Move!.IsRepair)));
        metrics?.Observe(
            MetricNames.PlacementReplicas, "{replica}", "Replicas of placed groups that this node has or is receiving.",
            () => Measure(State.ReplicasOn(node.Id)));

        Measurement<long>[] Measure(long value) => State.Version > 0 ? [new(value)] : [];
    }

    /// <inheritdoc cref="StateGossip.State"/>
    public PlacementState State => _gossip.State;

    private TimeSpan Interval => _context.Settings.Interval;

    private TimeSpan Clock => _context.Clock;

    /// <summary>Gets the cluster as this node sees it now. Thread-safe.</summary>
    public PlacementView View() => ViewWith(_node.CatalogStatus);

    /// <summary>Handles a peer's message. A step should follow.</summary>
    public void Received(NodeId from, PlacementMessage message)
    {
        try
        {
            Handle(from, PlacementPacketCodec.Read(message.Packet));
        }
        catch (Exception e) when (e is MessagePackSerializationException or NewerFormatException)
        {
            if (Clock >= _warnAt)
            {
                _warnAt = Clock + TimeSpan.FromMinutes(1);
                _context.Logger.PlacementMessageIgnored(from.Value, e.Message);
            }
        }
    }

    /// <summary>Observes, decides and acts. Returns when it wants the next step; an earlier one does no harm.</summary>
    public Instant Step(Instant now)
    {
        _context.Clock += new TimeSpan(Math.Min((now - (_steppedAt ?? now)).Ticks, 2 * Interval.Ticks));
        _steppedAt = now;

        // Every peer's report causes a step, which must cost nothing in an idle cluster.
        if (Clock >= _dueAt || _hasNews || _replicas.IsBusy || State.Version != _version)
        {
            _hasNews = false;
            _context.IsNewInterval = Clock >= _intervalEndsAt;
            _intervalEndsAt = _context.IsNewInterval ? Clock + Interval : _intervalEndsAt;
            Act();
            bool isBusy = _led.IsBusy || _replicas.IsBusy;
            int polls = isBusy && Clock - _changedAt < 2 * Interval ? FastPollsPerInterval
                : isBusy || !State.Unspread.IsEmpty ? SlowPollsPerInterval
                : 1;
            _dueAt = new TimeSpan(Math.Min((Clock + (Interval / polls)).Ticks, _intervalEndsAt.Ticks));
        }

        return now + (_dueAt - Clock);
    }

    private PlacementView ViewWith(GroupStatus? catalog)
    {
        StateCopy known = _gossip.Read(catalog);
        return _tracker.View(known.State, known.Members);
    }

    private void Handle(NodeId from, PlacementPacket packet)
    {
        _hasNews |= packet is not NodeReport;
        switch (packet)
        {
            case NodeReport report:
                _gossip.Received(from, report);
                _tracker.Received(from, report);
                _context.Space.Received(report.Space);
                if (report.Version < State.Version)
                {
                    _behind.Add(from);
                }

                break;
            case CommandBatch batch when _coordinator is not null:
                foreach (MoveCommand command in batch.Commands.OfType<MoveCommand>()
                    .Where(command => command.Generation >= State.Find(command.Group)?.Generation))
                {
                    _context.Submit(command);
                }

                break;
            case StateRequest:
                _context.Send(from, _gossip.Read(_node.CatalogStatus));
                break;
            case StateCopy copy:
                _gossip.Received(copy);
                break;
            case ReplicaProbe { IsReply: true } reply:
                _led.Received(from, reply);
                break;
            case ReplicaProbe probe when _node.StatusOf(probe.Group) is { Damage: null } status
                && (status.IsPlaced || probe.Generation < PlacedGroup.FirstGeneration)
                && (!_node.IsDiskFull || status.Raft.Membership.IsVoter(_node.Id)
                    || State.Find(probe.Group) is { IsBeingPlaced: true }):
                _context.Send(from, probe with { IsReply = true });
                break;
            case LeaderOrder order:
                _led.Received(order);
                break;
        }
    }

    private void Act()
    {
        _context.Space.Step(State, Clock);
        GroupStatus? catalog = _node.CatalogStatus;
        PlacementView view = ViewWith(catalog);
        PlacementState state = view.State;
        _gossip.Keep(state);
        (_changedAt, _version) = (state.Version == _version ? _changedAt : Clock, state.Version);
        NodeId coordinator = FindCoordinator(catalog, view);
        _context.SubmitTo(coordinator);
        if (state.Version > 0)
        {
            _replicas.Step(state, mayCreate: _gossip.IsRecent(state));
            _coordinator?.Step(view);
            _led.Step(view, _replicas.Groups);
        }

        _context.Flush();
        Report(view, coordinator);
    }

    private NodeId FindCoordinator(GroupStatus? catalog, PlacementView view)
    {
        if (catalog is { Raft.Role: RaftRole.Leader } && catalog.AppliedId.Term == catalog.Raft.CurrentTerm)
        {
            if (_coordinator?.Term != catalog.Raft.CurrentTerm)
            {
                _coordinator = new PlacementCoordinator(_context, catalog.Raft.CurrentTerm, SendOrder, _metrics);
            }

            _gossip.CoordinatorHad(view.State.Version);
            return _node.Id;
        }

        // A node that has left the catalog hears of its leader only through reports.
        _coordinator = null;
        return catalog is { Raft.Leader.IsNone: false } && view.Members.Find(_node.Id) is not null
            ? catalog.Raft.Leader
            : view.Nodes.FirstOrDefault(node =>
                node is { IsReachable: true, Report.IsCoordinator: true } && node.Id != _node.Id)?.Id ?? NodeId.None;
    }

    private void SendOrder(NodeId leader, LeaderOrder order)
    {
        if (leader == _node.Id)
        {
            _led.Received(order);
        }
        else
        {
            _context.Send(leader, order);
        }
    }

    private void Report(PlacementView view, NodeId coordinator)
    {
        // After a restart, a node may have replicas that its state does not show yet.
        PlacementState state = view.State;
        bool isInUse = state.Count > 0 || _node.ReplicaCount > 0;
        bool isForAll = _context.IsNewInterval || (isInUse && _report is null);
        if (!isForAll && (state.Unspread.IsEmpty || Clock < _reportAt))
        {
            return;
        }

        _reportAt = Clock + (Interval / SlowPollsPerInterval);
        GroupId[] led = state.Unspread.IsEmpty ? [] :
            [.. _replicas.Groups.Select(each => each.Id).Where(id => _node.StatusOf(id)?.Raft.Role == RaftRole.Leader)];
        NodeReport report = new(
            state.Version, _coordinator is not null, _context.Space.IsFull, _node.ReplicaCount, _tracker.Heard,
            _led.Notes, led)
        {
            Space = _context.Space.Report(state, _replicas.Groups, Clock),
        };

        // A node that was removed is in no list, and must still learn that it can free its replicas.
        IEnumerable<NodeId> receivers = isForAll ? _behind.Union(isInUse ? view.Nodes.Select(node => node.Id) : [])
            : _report?.Version == state.Version && led.SequenceEqual(_report.Led) ? []
            : [coordinator];
        foreach (NodeId peer in receivers.Where(peer => peer != _node.Id && !peer.IsNone))
        {
            _context.Send(peer, peer == coordinator ? report : report with { Led = [] });
        }

        _report = isInUse ? report : null;
        _tracker.Received(_node.Id, report);
        if (!isInUse)
        {
            _tracker.Clear();
        }
        else if (_context.IsNewInterval)
        {
            _tracker.Advance(view);
        }

        if (isForAll)
        {
            _behind.Clear();
        }
    }
}
