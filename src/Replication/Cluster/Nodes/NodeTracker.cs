using System.Collections.Immutable;
using Replication.Cluster.Placement;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Nodes;

/// <summary>The controller's one view of node health: takes in every sign of life and both kinds of report, and tells
/// which nodes are unreachable or dead.</summary>
internal sealed class NodeTracker(PlacementContext context)
{
    private static readonly Peer Unheard = new(null, TimeSpan.Zero, TimeSpan.Zero);
    private readonly SortedDictionary<NodeId, PeerHealth> _known = [];

    // The copy for other threads.
    private ImmutableSortedDictionary<NodeId, Peer> _peers = ImmutableSortedDictionary<NodeId, Peer>.Empty;
    private Holders _holders = new(PlacementState.Empty, []);
    private TimeSpan _cutOffAt;

    /// <summary>Gets the cluster's other nodes, and those that share a group with this one.</summary>
    public IReadOnlyList<PeerHealth> Peers { get; private set; } = [];

    /// <summary>Gets the nodes that have sent a message since the last <see cref="Advance"/>.</summary>
    public NodeId[] Heard => [.. _known.Values.Where(peer => peer.IsHeardDirectly).Select(peer => peer.Id)];

    public PeerHealth Of(NodeId id) => _known.TryGetValue(id, out PeerHealth? peer)
        ? peer
        : _known[id] = new PeerHealth(id, context.Settings, context.Clock);

    /// <summary>Notes a message from a node, and the nodes that it says it has heard.</summary>
    public PeerHealth HeardFrom(NodeId from, params IEnumerable<long> others)
    {
        PeerHealth sender = Of(from);
        sender.IsHeardDirectly = true;
        foreach (long id in others.Append(from.Value).Where(id => id is > 0 and <= int.MaxValue))
        {
            _known.GetValueOrDefault(new NodeId((int)id))?.IsAlive();
        }

        return sender;
    }

    public void Received(NodeId from, NodeReport report)
    {
        PeerHealth sender = HeardFrom(from, from == context.Self ? [] : report.Heard.Select(id => (long)id.Value));
        (sender.Placement, sender.Silence) = (report, TimeSpan.Zero);
        Volatile.Write(ref _peers, _peers.SetItem(from, Unheard with { Report = report }));
    }

    /// <summary>Dates what has arrived since the last step, and forgets the nodes that have left.</summary>
    public void Observe(PlacementView view)
    {
        if (context.IsNewInterval)
        {
            SortedSet<NodeId> ids = [context.Self, .. view.Nodes.Select(node => node.Id), .. context.Node.Peers];
            Array.ForEach([.. _known.Keys.Except(ids)], gone => _known.Remove(gone));
            Peers = [.. ids.Where(id => id != context.Self).Select(Of)];
        }

        foreach (PeerHealth peer in _known.Values)
        {
            peer.Advance(context.Clock);
        }
    }

    /// <summary>Ends an interval.</summary>
    /// <param name="view">The cluster.</param>
    /// <param name="expectsReports">False in a cluster in which no node sends a <see cref="NodeReport"/>.</param>
    public void Advance(PlacementView view, bool expectsReports)
    {
        // A node that is cut off must not conclude that all the others have died.
        NodeHealth[] voters = [.. view.Nodes.Where(node => node.Member is { Votes: true })];
        bool seesMajority = 2 * voters.Count(node => node.IsReachable) > voters.Length;
        _cutOffAt = seesMajority && expectsReports ? _cutOffAt : context.Clock;
        foreach (PeerHealth peer in _known.Values)
        {
            peer.IsHeardDirectly = false;
            peer.Placement = expectsReports ? peer.Placement : null;
            peer.Silence = expectsReports ? peer.Silence + context.Settings.Interval : TimeSpan.Zero;
        }

        long observed = (context.Clock - _cutOffAt).Ticks;
        Volatile.Write(ref _peers, _known.Values.ToImmutableSortedDictionary(
            peer => peer.Id,
            peer => new Peer(peer.Placement, peer.Silence, new TimeSpan(Math.Min(peer.Absence.Ticks, observed)))));
    }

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
                && context.Node.Transport.IsConnectedTo(id));
            return new NodeHealth(id, members.Find(id))
            {
                IsReachable = isReachable,
                IsDead = !isReachable && peer.Absence > context.Settings.DeadAfter,

                // A removed node stays in the catalog's members for a while, in which its drain can be canceled.
                IsDraining = state.Draining.Contains(id)
                    || (members.Find(id) is not null && state.Roster.Find(id)?.State == NodeState.Removed),
                IsJoining = state.Roster.Find(id)?.State == NodeState.Joining,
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

    // Silence is the time since it reported to this node, and absence the time since any node heard from it.
    private sealed record Peer(NodeReport? Report, TimeSpan Silence, TimeSpan Absence);

    private sealed record Holders(PlacementState State, NodeId[] Nodes);
}
