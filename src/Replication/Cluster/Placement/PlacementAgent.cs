using System.Diagnostics.Metrics;
using MessagePack;
using Microsoft.Extensions.Logging;
using Replication.Cluster.Nodes;
using Replication.Diagnostics;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Placement;

/// <summary>A node's part of the controller. It keeps the node's replicas, changes the members and leaders of the
/// groups that the node leads, and coordinates the cluster while the node leads the catalog. Stepped, with one owner.
/// </summary>
/// <remarks>It stores nothing. Without the record, placed groups and self-healing, it sends nothing.</remarks>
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
    private readonly UnplacedGroups _unplaced;
    private readonly LeaderBalancer _balancer;
    private readonly LeaderTransfers _transfers;
    private readonly SelfHealing? _healing;
    private readonly SortedSet<NodeId> _behind = [];
    private readonly SortedSet<long> _changed = [];
    private CatalogDriver? _catalog;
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
        _unplaced = new UnplacedGroups(_context);
        _balancer = new LeaderBalancer(_context, _tracker);
        _transfers = new LeaderTransfers(_context, _balancer);
        _healing = settings.IsAutomatic || settings.IsDryRun ? new(_context, _tracker, _balancer, _unplaced) : null;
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

    /// <summary>Gets the planner of node changes for <see cref="View"/>. Thread-safe.</summary>
    public NodePlan Plan() => new(View(), _node, _context.Settings);

    /// <summary>Notes that a peer has sent a message of any kind, which may be its report for self-healing.</summary>
    public void Heard(NodeId from, HealthReport? report) =>
        _tracker.HeardFrom(from, report?.Heard ?? []).Received(report);

    /// <summary>Notes that a group's members have changed on this node. A step should follow.</summary>
    public void MembersChanged(GroupId group) => _hasNews |= _changed.Add(group.Value);

    /// <summary>Notes an operator's transfer of a placed group's leadership. A step should follow.</summary>
    public void LeaderChosen(GroupId group, NodeId leader)
    {
        _transfers.Received(new ChooseLeader(group, leader));
        _hasNews = true;
    }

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
            Act(now);
            bool isBusy = _led.IsBusy || _replicas.IsBusy || _unplaced.IsBusy || _transfers.IsBusy
                || _catalog?.IsBusy == true || _healing?.IsBusy == true;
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
                foreach (PlacementCommand command in batch.Commands.Where(IsForCatalog))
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
                _unplaced.Received(from, reply);
                _catalog?.Check.Received(from, reply);
                break;
            case ReplicaProbe probe when _node.StatusOf(probe.Group) is { Damage: null } status
                && (status.IsPlaced || probe.Generation < PlacedGroup.FirstGeneration)
                && (!_node.IsDiskFull || status.Raft.Membership.IsVoter(_node.Id)
                    || State.Find(probe.Group) is { IsBeingPlaced: true }):
                _context.Send(from, probe with { IsReply = true });
                break;
            case LeaderOrder order:
                _transfers.Received(order);
                break;
        }
    }

    private bool IsForCatalog(PlacementCommand command) => command switch
    {
        MoveCommand move => move.Generation >= State.Find(move.Group)?.Generation,
        ReportMembers report => report.Generation >= State.Roster.Find(report.Group)?.Generation,
        _ => command is SpreadLeaders or ChooseLeader && State.HasRecord,
    };

    private void Act(Instant now)
    {
        _context.Space.Step(State, Clock);
        GroupStatus? catalog = _node.CatalogStatus;
        PlacementView view = ViewWith(catalog);
        PlacementState state = view.State;
        _gossip.Keep(state);
        _context.Plan = new NodePlan(view, _node, _context.Settings);
        _tracker.Observe(view);
        (_changedAt, _version) = (state.Version == _version && _changed.Count == 0 ? _changedAt : Clock, state.Version);
        NodeId coordinator = FindCoordinator(catalog, view);
        _context.SubmitTo(coordinator);
        if (state.Version > 0)
        {
            _replicas.Step(state, mayCreate: _gossip.IsRecent(state));
            _coordinator?.Step(view);
            _led.Step(view, _replicas.Groups);
        }

        _transfers.Step(_replicas.Groups);
        _healing?.Step(now);
        FollowNodeList(state, catalog);
        _context.Flush();
        Report(view, coordinator);
    }

    private void FollowNodeList(PlacementState state, GroupStatus? catalog)
    {
        if (state.HasRecord)
        {
            foreach (long group in _changed)
            {
                _unplaced.Watch(new GroupId(group));
            }

            _unplaced.Step(state.Roster);
            if (_catalog?.Members.Term != _coordinator?.Term)
            {
                _catalog = _coordinator is null ? null : new CatalogDriver(_context, _coordinator.Term);
            }

            _catalog?.Step(_context.Plan, catalog!);
        }

        _changed.Clear();
    }

    private NodeId FindCoordinator(GroupStatus? catalog, PlacementView view)
    {
        if (catalog is { Raft.Role: RaftRole.Leader } && catalog.AppliedId.Term == catalog.Raft.CurrentTerm)
        {
            if (_coordinator?.Term != catalog.Raft.CurrentTerm)
            {
                LeaderOrders leaders = new(_context, _balancer, SendOrder);
                _coordinator = new PlacementCoordinator(_context, catalog.Raft.CurrentTerm, leaders, _metrics);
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
            _transfers.Received(order);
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
        bool isInUse = state.HasRecord || state.Count > 0 || _node.ReplicaCount > 0;
        bool isForAll = _context.IsNewInterval || (isInUse && _report is null);
        if (!isForAll && (state.Unspread.IsEmpty || Clock < _reportAt))
        {
            return;
        }

        _reportAt = Clock + (Interval / SlowPollsPerInterval);
        HashSet<NodeId> heavier = [.. _tracker.Peers.Where(peer => peer.IsHeavier).Select(peer => peer.Id)];
        GroupId[] led = state.Unspread.IsEmpty && heavier.Count == 0 ? [] :
            [.. _replicas.Groups.Select(each => each.Id).Where(id => _node.StatusOf(id)?.Raft.Role == RaftRole.Leader)];
        NodeReport report = new(
            state.Version, _coordinator is not null, _context.Space.IsFull, _node.ReplicaCount, _tracker.Heard,
            [.. _led.Notes.Concat(_unplaced.Notes).Append(_catalog?.Note).OfType<MoveNote>()], led)
        {
            Space = _context.Space.Report(state, _replicas.Groups, Clock),
        };

        // A node that was removed is in no list, and must still learn that it can free its replicas.
        IEnumerable<NodeId> all =
            view.Nodes.Select(node => node.Id).Concat(state.HasRecord ? _tracker.Peers.Select(peer => peer.Id) : []);
        IEnumerable<NodeId> receivers = isForAll ? _behind.Union(isInUse ? all : [])
            : _report?.Version == state.Version && led.SequenceEqual(_report.Led) ? []
            : [coordinator];
        foreach (NodeId peer in receivers.Where(peer => peer != _node.Id && !peer.IsNone))
        {
            _context.Send(peer, peer == coordinator || heavier.Contains(peer) ? report : report with { Led = [] });
        }

        _report = isInUse ? report : null;
        _tracker.Received(_node.Id, report);
        if (_context.IsNewInterval)
        {
            _tracker.Advance(view, expectsReports: isInUse);
        }

        if (isForAll)
        {
            _behind.Clear();
        }
    }
}
