using System.Collections.Immutable;
using Replication.Cluster.Levels;
using Replication.Cluster.Levels.Gates;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Record;

/// <summary>Takes a node through the gate to the cluster's record and to every later level, and has the catalog
/// decide about the node's declared groups. Stepped, with one owner. It sends nothing once both are done.</summary>
internal sealed class RecordAgent(IRecordNode node, NodeLevel level, RecordSettings settings)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FastInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan FastFor = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ConnectPatience = TimeSpan.FromSeconds(5);

    private readonly RecordGate _gate = new(node, settings);
    private readonly HeldGroups _held = new(node);
    private volatile RecordStatus _status = new([], [], []);
    private ImmutableHashSet<NodeId> _leaving = [];
    private byte[] _sent = [];
    private Instant? _steppedAt;
    private TimeSpan _clock;
    private TimeSpan _changedAt;
    private TimeSpan _sendAt;
    private TimeSpan? _mayFoundSince;
    private NodeId[] _unconnected = [];
    private TimeSpan _unconnectedSince;

    /// <summary>Gets the status as of the last step. Thread-safe.</summary>
    public RecordStatus Status => _status;

    private bool HasPromised => level.Promised != ClusterLevel.None;

    private TimeSpan Pause => _clock - _changedAt < FastFor ? FastInterval : Interval;

    /// <summary>Lets the cluster get its record without these nodes, if they are silent and a minority. Only the record
    /// can remove them. A step should follow. Thread-safe.</summary>
    public void Excuse(IEnumerable<NodeId> leaving) =>
        ImmutableInterlocked.Update(ref _leaving, all => all.Union(leaving));

    /// <summary>Handles a peer's report. A step should follow.</summary>
    public void Received(NodeId from, RecordReport report)
    {
        if (_gate.ReportOf(from) is not { } last || (last.Stage, last.Promised) != (report.Stage, report.Promised))
        {
            (_changedAt, _sendAt) = (_clock, _clock);
        }

        _gate.Received(from, report, _clock);
    }

    /// <summary>Observes, decides and acts. Returns when it wants the next step; an earlier one does no harm.</summary>
    public Instant Step(Instant now)
    {
        // A pause of this process does not count against an absent founder.
        _clock += new TimeSpan(Math.Min((now - (_steppedAt ?? now)).Ticks, 4 * Pause.Ticks));
        _steppedAt = now;
        CatalogState catalog = node.Catalog;
        level.Recorded = catalog.Level;
        _gate.Expire(_clock);
        if (HasPromised)
        {
            _held.Step();
        }

        bool isRising = IsRising(catalog);
        if (isRising || _held.Open.Count > 0)
        {
            Report(catalog);
        }

        if (HighestLevel(catalog, settings.Allowed, IsAgreed) is var agreed && agreed > level.Promised)
        {
            node.Promise(agreed, _gate.IsFounding);
        }

        level.IsFounding = !HasPromised && _gate.IsFounding;
        ClusterLevel next = NextLevel(catalog);
        NodeId[] waitingFor =
            isRising ? _gate.Missing(level.Promised >= next ? GateStage.Promised : GateStage.Willing, next) : [];
        level.IsOpening = !catalog.HasRecord && Pause == FastInterval && _gate.KnowsAllNodes
            && (_gate.IsFounding || _gate.HaveAllReached(GateStage.Willing, next));
        _status = new RecordStatus(waitingFor, _gate.Absent, _held.Conflicts);
        if (node.CatalogStatus is { } status)
        {
            Decide(catalog, status);
        }
        else
        {
            FoundCatalog();
        }

        return now + (!isRising && _held.IsSettled ? Interval : Pause);
    }

    private static ClusterLevel NextLevel(CatalogState catalog) =>
        catalog.Level < FormatLevels.Oldest ? FormatLevels.Oldest : catalog.Level + 1;

    // Gets the highest new level that meets a condition, or else the present one.
    private static ClusterLevel HighestLevel(CatalogState catalog, ClusterLevel limit, Func<ClusterLevel, bool> isMet)
    {
        while (limit >= NextLevel(catalog) && !isMet(limit))
        {
            limit--;
        }

        return limit >= NextLevel(catalog) ? limit : catalog.Level;
    }

    private bool IsRising(CatalogState catalog) => catalog.Level < node.LevelOf(node.Id);

    // A node that has promised has seen that all were willing. That reaches the nodes that know only some others.
    private bool IsAgreed(ClusterLevel target) => _gate.HaveAllReached(GateStage.Willing, target)
        || _gate.Reports.Any(report => report.StageAt(target) >= GateStage.Promised);

    private void Report(CatalogState catalog)
    {
        NodeId[] nodes = node.ListNodes();
        NodeId[] unconnected = [.. nodes.Where(id => id != node.Id && !node.Transport.IsConnectedTo(id))];
        if (!unconnected.SequenceEqual(_unconnected))
        {
            (_unconnected, _unconnectedSince) = (unconnected, _clock);
        }

        RecordReport report =
            CreateReport(catalog, nodes) with { Allowed = settings.Allowed, Promised = level.Promised };
        _gate.Received(node.Id, report, _clock);
        _gate.Observe(nodes, Volatile.Read(ref _leaving), _clock);
        byte[] packet = CatalogCodec.WritePacket(report);
        if (!packet.AsSpan().SequenceEqual(_sent))
        {
            (_sent, _changedAt, _sendAt) = (packet, _clock, _clock);
        }

        if (_clock < _sendAt)
        {
            return;
        }

        _sendAt = _clock + Pause;
        foreach (NodeId peer in nodes.Union(_gate.Senders.Where(id => _gate.ReportOf(id)!.Nodes.Contains(node.Id))))
        {
            if (peer != node.Id && node.LevelOf(peer) is not ClusterLevel.None and var known)
            {
                node.Transport.Send(peer, new CatalogMessage(CatalogCodec.WritePacket(report.UpTo(known))));
            }
        }
    }

    private RecordReport CreateReport(CatalogState catalog, NodeId[] nodes)
    {
        if (!_held.HasRun || node.CatalogStatus is not { Raft.Membership: var cluster })
        {
            GateStage stage =
                HasPromised ? GateStage.Promised : settings.IsWilling ? GateStage.Willing : GateStage.Holding;
            return new(stage, _gate.IsFounding, nodes, [], []);
        }

        IEnumerable<ReportedGroup> groups = _held.Open.Select(group => Declarations.Describe(group, nodes))
            .OrderBy(group => (!group.IsFounded, group.Source)).Take(Declarations.MaxBatch)
            .Select(group => group with { Excluded = FindExcluded(group.Record.Name, nodes) });
        GroupId[] pinned = catalog.HasRecord ? [] : Declarations.FindPinned(node.ListGroups(), node.Id, cluster);
        return new(GateStage.Reporting, _gate.IsFounding, nodes, [.. groups], pinned);
    }

    // Only a connection proves a peer's region. Excluding all nodes makes the catalog wait for the missing ones.
    private NodeId[] FindExcluded(string name, NodeId[] nodes)
    {
        NodeId[] excluded = Array.FindAll(nodes, id => !node.Allows(name, id));
        return _clock - _unconnectedSince < ConnectPatience && excluded.Intersect(_unconnected).Any()
            ? nodes
            : excluded;
    }

    // The nodes take turns, because two proposers would delay each other.
    private void FoundCatalog()
    {
        _mayFoundSince = _gate.HaveAllReached(GateStage.Promised, FormatLevels.Oldest)
            ? _mayFoundSince ?? _clock
            : null;
        if (_clock - _mayFoundSince >= Interval * _gate.Senders.TakeWhile(id => id != node.Id).Count())
        {
            node.FoundCatalog();
        }
    }

    private void Decide(CatalogState catalog, GroupStatus status)
    {
        RaftStatus raft = status.Raft;
        ClusterLevel reached =
            HighestLevel(catalog, level.Promised, target => _gate.HaveAllReached(GateStage.Reporting, target));
        if (!IsProposer(catalog, raft) || status.AppliedId.Term != raft.CurrentTerm || raft.Membership.IsJoint
            || raft.CommitIndex < raft.MembershipIndex || reached == ClusterLevel.None)
        {
            return;
        }

        RecordReport[] reports = [.. _gate.Reports];
        Membership cluster = new(raft.Membership.Members);
        if (Declarations.Decide(node, reports, cluster) is { Length: > 0 } changes)
        {
            node.Propose(changes);
        }
        else if (reached > catalog.Level
            && (catalog.HasRecord || !reports.Any(report => report.Groups.Any(group => group.IsFounded))))
        {
            GroupId[] pinned = [.. reports.SelectMany(report => report.Pinned).Distinct()];
            CatalogChange gate = CatalogChange.OfLevel(reached, cluster);
            node.Propose([gate with { Pinned = pinned, Incarnation = node.Incarnation }]);
        }
    }

    // The leader may share no group with some node, and then cannot hear from all. Nor does it know whom an
    // operator is removing.
    private bool IsProposer(CatalogState catalog, in RaftStatus raft) => raft.Role == RaftRole.Leader
        || (!catalog.HasRecord && _gate.Absent.Any(Volatile.Read(ref _leaving).Contains))
        || (IsRising(catalog) && _gate.ReportOf(raft.Leader)?.Nodes.Count < _gate.ReportOf(node.Id)?.Nodes.Count);
}

/// <summary>What a <see cref="RecordAgent"/> shows to other threads.</summary>
/// <param name="WaitingFor">The nodes that keep the gate closed.</param>
/// <param name="Absent">The silent nodes that the record does not wait for.</param>
/// <param name="Conflicts">The names under which the catalog has another group than this node.</param>
internal sealed record RecordStatus(
    IReadOnlyList<NodeId> WaitingFor, IReadOnlyList<NodeId> Absent, IReadOnlyList<string> Conflicts);
