using Replication.Cluster.Levels;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Record;

/// <summary>Collects the nodes' reports, and decides when the cluster may move to its record, or to any later
/// level. One owner.</summary>
/// <remarks>An existing cluster needs every node. A new one needs a majority of its founders: a group with a history
/// is on a majority too, so one of them reports it.</remarks>
internal sealed class RecordGate(IRecordNode node, RecordSettings settings)
{
    // A node may have been rolled back since it was willing.
    private static readonly TimeSpan ReportLifetime = TimeSpan.FromSeconds(3);

    private readonly SortedDictionary<NodeId, (RecordReport Report, TimeSpan At)> _reports = [];
    private NodeId[] _nodes = [];
    private TimeSpan? _majoritySince;

    /// <summary>Gets whether absent founders are assumed to match the others.</summary>
    public bool IsFounding { get; private set; } = settings.IsFounding;

    /// <summary>Gets the founders that the gate does not wait for.</summary>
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

    public void Observe(NodeId[] nodes, TimeSpan clock)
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
        Absent = clock - _majoritySince >= settings.FounderWait ? silent : [];
    }

    /// <summary>Lists the nodes that must reach a stage on the way to a level, and have not.</summary>
    public NodeId[] Missing(GateStage stage, ClusterLevel level) =>
    [
        .. _nodes.Except(node.Catalog.HasRecord && level > node.Catalog.Level ? [] : Absent)
            .Where(id => ReportOf(id) is not { } report || report.StageAt(level) < stage),
    ];

    public bool HaveAllReached(GateStage stage, ClusterLevel level = ClusterLevel.Record) =>
        KnowsAllNodes && Missing(stage, level).Length == 0;

    // A transport reports version 1 both for release 0.1 and for a peer that is not connected.
    private bool IsOlder(NodeId peer)
    {
        ITransport network = node.Transport;
        return network.IsConnectedTo(peer) && node.LevelOf(peer) < settings.Allowed && network.IsConnectedTo(peer);
    }
}

/// <summary>How a node takes part in the gate.</summary>
/// <param name="Allowed">The highest level that its settings and its engine allow.</param>
/// <param name="IsFounding">Whether it is a founder of a new cluster.</param>
/// <param name="FounderWait">How long a majority of founders waits for the others, who might object.</param>
internal sealed record RecordSettings(ClusterLevel Allowed, bool IsFounding, TimeSpan FounderWait)
{
    public bool IsWilling => Allowed.Allows(Feature.Record);
}
