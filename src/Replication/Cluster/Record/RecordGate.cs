using Replication.Cluster.Levels;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Record;

/// <summary>Collects the nodes' reports, and decides when the cluster may move to its record, or to any later
/// level. One owner.</summary>
/// <remarks>An existing cluster needs every node, except a minority that an operator is removing. A new one needs a
/// majority of its founders. A group with a history is on a majority too, so one of them reports it.</remarks>
internal sealed class RecordGate(IRecordNode node, RecordSettings settings)
{
    // A node may have been rolled back since it was willing.
    private static readonly TimeSpan ReportLifetime = TimeSpan.FromSeconds(3);

    private readonly SortedDictionary<NodeId, (RecordReport Report, TimeSpan At)> _reports = [];
    private NodeId[] _nodes = [];
    private TimeSpan? _majoritySince;

    /// <summary>Gets whether absent founders are assumed to match the others.</summary>
    public bool IsFounding { get; private set; } = settings.IsFounding;

    /// <summary>Gets the silent nodes that the record does not wait for.</summary>
    public NodeId[] Absent { get; private set; } = [];

    /// <summary>Gets the recent reports, in order of their senders.</summary>
    public IEnumerable<RecordReport> Reports => _reports.Values.Select(each => each.Report);

    public IEnumerable<NodeId> Senders => _reports.Keys;

    /// <summary>Gets whether no report names a node that this one does not know.</summary>
    public bool KnowsAllNodes =>
        _nodes.Contains(node.Id) && _nodes.All(id => ReportOf(id)?.Nodes.Except(_nodes).Any() != true);

    public RecordReport? ReportOf(NodeId id) => _reports.TryGetValue(id, out var last) ? last.Report : null;

    public void Received(NodeId from, RecordReport report, TimeSpan clock)
    {
        _reports[from] = (report, clock);
        IsFounding &= report.IsFounding;
    }

    public void Expire(TimeSpan clock)
    {
        foreach (NodeId id in _reports.Keys.Where(id => clock - _reports[id].At > ReportLifetime).ToArray())
        {
            _reports.Remove(id);
        }
    }

    /// <param name="nodes">The members of this node's groups.</param>
    /// <param name="leaving">The nodes that an operator has asked this node to remove.</param>
    /// <param name="clock">The time.</param>
    public void Observe(NodeId[] nodes, IEnumerable<NodeId> leaving, TimeSpan clock)
    {
        _nodes = nodes;
        foreach (NodeId gone in nodes.Where(id => node.LevelOf(id) < ReportOf(id)?.Level))
        {
            _reports.Remove(gone);
        }

        IsFounding &= !nodes.Any(IsOlder) && nodes.SequenceEqual(node.Founders.Members.Select(member => member.Id));
        NodeId[] silent = [.. nodes.Except(_reports.Keys)];
        bool hasMajority = IsFounding && 2 * silent.Length < nodes.Length;
        _majoritySince = hasMajority ? _majoritySince ?? clock : null;
        NodeId[] excused = clock - _majoritySince >= settings.FounderWait ? silent : [.. silent.Intersect(leaving)];
        Absent = 2 * excused.Length < nodes.Length ? excused : [];
    }

    /// <summary>Lists the nodes that must reach a stage on the way to a level, and have not.</summary>
    public NodeId[] Missing(GateStage stage, ClusterLevel level) =>
    [
        .. _nodes.Except(node.Catalog.HasRecord && level > node.Catalog.Level ? [] : Absent)
            .Where(id => ReportOf(id) is not { } report || report.StageAt(level) < stage),
    ];

    public bool HaveAllReached(GateStage stage, ClusterLevel level) => KnowsAllNodes && Missing(stage, level) is [];

    // The second test rules out a connection that ended while its version was read.
    private bool IsOlder(NodeId peer) =>
        node.LevelOf(peer) is not ClusterLevel.None and var level && level < settings.Allowed
        && node.LevelOf(peer) != ClusterLevel.None;
}

/// <summary>How a node takes part in the gate.</summary>
/// <param name="Allowed">The highest level that its settings allow.</param>
/// <param name="IsFounding">Whether it is a founder of a new cluster.</param>
/// <param name="FounderWait">How long a majority of founders waits for the others, who might object.</param>
internal sealed record RecordSettings(ClusterLevel Allowed, bool IsFounding, TimeSpan FounderWait)
{
    public bool IsWilling => Allowed != ClusterLevel.None;
}
