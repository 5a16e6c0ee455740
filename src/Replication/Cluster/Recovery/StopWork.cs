using System.Collections.Immutable;
using Replication.Groups.Recovering;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery;

/// <summary>Stops a node that was given up, once it knows which of its replicas have writes beyond the cut.</summary>
internal sealed class StopWork
{
    // A replica that does not answer in time counts as having such writes.
    private const int AnswerIntervals = 4;

    private readonly RecoveryAgent _agent;
    private readonly LossStop _stop;
    private readonly TimeSpan _deadline;
    private readonly List<(string Group, ReplicaCall? IsWithinCut)> _checks = [];

    public StopWork(RecoveryAgent agent, NodeId sender, LossNotice notice)
    {
        IRecoveryNode node = agent.Node;
        ImmutableSortedSet<NodeId> survivors =
            [.. node.Known.Placement.Roster.Nodes.Keys.Except(notice.Recovery.Lost), sender];
        _agent = agent;
        _stop = new(notice.Recovery.Number, sender, survivors, notice.Recovery.Cuts is null ? null : []);
        _deadline = agent.Clock + (AnswerIntervals * agent.Interval);

        // Without peers, no write can commit after its replica has answered.
        node.Disconnect();
        Dictionary<GroupId, GroupCut> cuts = (notice.Recovery.Cuts ?? []).DistinctBy(cut => cut.Group)
            .ToDictionary(cut => cut.Group);
        HashSet<GroupId> intact = [.. notice.Groups.Except(cuts.Keys)];
        foreach (GroupRecord record in node.Replicas.Where(each => !each.IsCatalog && !intact.Contains(each.Id)))
        {
            GroupCut cut = cuts.GetValueOrDefault(record.Id) ?? new(record.Id, LogId.Zero, LogId.Zero);
            ReplicaCall call = new(replica => !replica.Recovery.HasWritesBeyond(cut.Kept, cut.Committed.Index));
            node.Post(record.Id, call);
            _checks.Add((record.Name, call));
        }

        foreach (GroupId id in node.Dormant.Except(intact))
        {
            _checks.Add((node.Known.Catalog.Changes.Find(each => each.Group.Id == id)?.Group.Name ?? $"{id}", null));
        }
    }

    public void Step()
    {
        if (_agent.Node.Loss.Stop is not null
            || (_agent.Clock < _deadline && _checks.Exists(check => check.IsWithinCut is { HasEnded: false })))
        {
            return;
        }

        IEnumerable<string> beyond = _checks.Where(check => check.IsWithinCut is not { HasEnded: true, IsDone: true })
            .Select(check => check.Group).Order(StringComparer.Ordinal);
        LossStop stop = _stop.WritesBeyondCut is null ? _stop : _stop with { WritesBeyondCut = [.. beyond] };
        _agent.Node.Stop(_agent.Node.Loss with { Stop = stop });
    }
}
