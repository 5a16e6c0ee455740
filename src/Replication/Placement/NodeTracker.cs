using System.Collections.Immutable;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Placement;

/// <summary>Keeps the nodes' last reports, and tells from their age which nodes are unreachable or dead.</summary>
internal sealed class NodeTracker(PlacementContext context)
{
    private static readonly Peer Unheard = new(null, TimeSpan.Zero, TimeSpan.Zero);
    private ImmutableSortedDictionary<NodeId, Peer> _peers = ImmutableSortedDictionary<NodeId, Peer>.Empty;
    private Holders _holders = new(PlacementState.Empty, []);

    /// <summary>Gets the nodes that have reported since the last <see cref="Advance"/>.</summary>
    public NodeId[] Heard =>
    [
        .. _peers.Where(peer => peer.Value is { Report: not null, Silence.Ticks: 0 }).Select(peer => peer.Key),
    ];

    public void Received(NodeId from, NodeReport report)
    {
        var peers = _peers.ToBuilder();
        peers[from] = Unheard with { Report = report };
        foreach (NodeId id in report.Heard)
        {
            if (peers.TryGetValue(id, out Peer? peer) && peer.Absence > TimeSpan.Zero)
            {
                peers[id] = peer with { Absence = TimeSpan.Zero };
            }
        }

        Volatile.Write(ref _peers, peers.ToImmutable());
    }

    /// <summary>Ages the reports by one interval, and forgets the nodes that have left.</summary>
    public void Advance(PlacementView view)
    {
        // A node that is cut off must not conclude that all the others have died.
        NodeHealth[] voters = [.. view.Nodes.Where(node => node.Member is { Votes: true })];
        bool seesMajority = 2 * voters.Count(node => node.IsReachable) > voters.Length;
        TimeSpan interval = context.Settings.Interval;
        Volatile.Write(ref _peers, view.Nodes.ToImmutableSortedDictionary(node => node.Id, node =>
        {
            Peer peer = _peers.GetValueOrDefault(node.Id, Unheard);
            return new Peer(peer.Report, peer.Silence + interval, seesMajority ? peer.Absence + interval : default);
        }));
    }

    /// <summary>Forgets everything, because no node reports in a cluster without placed groups.</summary>
    public void Clear() => Volatile.Write(ref _peers, _peers.Clear());

    /// <summary>Combines a state with the nodes' health. Thread-safe.</summary>
    public PlacementView View(PlacementState state, Membership members)
    {
        ImmutableSortedDictionary<NodeId, Peer> peers = Volatile.Read(ref _peers);
        IEnumerable<NodeId> ids = members.Members.Concat(members.Outgoing).Select(member => member.Id);
        return new PlacementView(
            state, members, [.. ids.Union(HoldersOf(state)).Order().Select(HealthOf)], context.Node.AllowsPlacement,
            context.Settings.CommitRuleOf)
        {
            Sizes = context.Space.Sizes,
        };

        NodeHealth HealthOf(NodeId id)
        {
            Peer peer = peers.GetValueOrDefault(id, Unheard);
            bool isSelf = id == context.Self;
            bool isReachable = isSelf || (peer.Silence <= context.Settings.ReportLifetime
                && context.Node.Transport.IsConnectedTo(id)
                && context.Node.Transport.ProtocolVersionOf(id) >= PlacementMessage.ProtocolVersion);
            return new NodeHealth(id, members.Find(id))
            {
                IsReachable = isReachable,
                IsDead = !isReachable && peer.Absence > context.Settings.DeadAfter,
                IsDraining = state.Draining.Contains(id),
                IsDiskFull = isSelf ? context.Space.IsFull : peer.Report is { IsDiskFull: true },
                Silence = isSelf ? TimeSpan.Zero : peer.Silence,
                Report = peer.Report,
            };
        }
    }

    private NodeId[] HoldersOf(PlacementState state)
    {
        Holders holders = Volatile.Read(ref _holders);
        if (!ReferenceEquals(holders.State, state))
        {
            holders = new Holders(state, [.. state.Groups.SelectMany(group => group.Holders).Distinct()]);
            Volatile.Write(ref _holders, holders);
        }

        return holders.Nodes;
    }

    // Silence is the time since it reported to this node, and absence the time since it reported to any.
    private sealed record Peer(NodeReport? Report, TimeSpan Silence, TimeSpan Absence);

    private sealed record Holders(PlacementState State, NodeId[] Nodes);
}
