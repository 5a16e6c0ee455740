using Replication.Groups;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks what each leader knows of its peers, that it gives a hand-over up in time, and that it is silent no
/// longer than it has said.</summary>
internal sealed class LeaderOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    private readonly LeaderView[] _nodes =
        [.. Enumerable.Range(0, cluster.Config.Nodes + 1).Select(_ => new LeaderView(cluster.Config.Nodes))];

    private TimeSpan Interval => TimeSpan.FromMilliseconds(cluster.Config.HeartbeatMilliseconds);

    /// <summary>A leader is asked to hand over, in its next turn.</summary>
    public void TransferAsked(int node) => _nodes[node].IsTransferAsked = true;

    /// <summary>A leader sends a heartbeat.</summary>
    public void Sending(int node, Heartbeat heartbeat)
    {
        LeaderView view = _nodes[node];
        if (cluster.Config.IdleHeartbeatMilliseconds > 0 && heartbeat.Round != Heartbeat.NoRound
            && heartbeat.Term == view.Term)
        {
            view.RoundDueAt = cluster.Nodes[node - 1].Clock.Now(cluster.Now) + Interval + heartbeat.Pause;
            view.RoundMissedAt = Instant.Never;
        }
    }

    /// <summary>A turn of a leader ended.</summary>
    public void TurnEnded(SimulatedNode node, ReplicaGroup group)
    {
        RaftStatus status = group.Raft;
        IReadOnlyList<PeerStatus> peers = group.Peers;
        LeaderView view = _nodes[node.Number];
        if (view.Term != status.CurrentTerm)
        {
            view.Begin(status.CurrentTerm);
        }

        CheckMatches(node.Number, view, peers);
        CheckTransfer(node, view, status.TransferTarget);
        CheckSilence(node, view, peers.Count);
        CheckSnapshots(node.Number, group, peers);
    }

    // The core sends nothing to a member that waits for a snapshot: if none is brought, it waits until the next term.
    private void CheckSnapshots(int node, ReplicaGroup group, IReadOnlyList<PeerStatus> peers)
    {
        for (int i = 0; i < peers.Count; i++)
        {
            NodeId peer = peers[i].Peer;
            if (peers[i].Mode == ProgressMode.Snapshot && !group.Snapshots.IsSendingTo(peer)
                && group.Raft.Membership.Find(peer) is not null)
            {
                oracle.Violate("snapshot-under-way", $"node {node} leads term {group.Raft.CurrentTerm} and lets "
                    + $"node {peer} wait for a snapshot that it doesn't send");
            }
        }
    }

    // Its followers wait as long as its last heartbeat said. A process may stand still, so only turns count: one in
    // which the next round was due, and another a whole interval later.
    private void CheckSilence(SimulatedNode node, LeaderView view, int peers)
    {
        Instant now = node.Clock.Now(cluster.Now);
        if (peers == 0)
        {
            view.RoundDueAt = Instant.Never;
        }
        else if (now > view.RoundDueAt)
        {
            view.RoundMissedAt = Instant.Min(view.RoundMissedAt, now);
            if (now > view.RoundMissedAt + Interval)
            {
                oracle.Violate("heartbeat-overdue", $"node {node.Number} leads term {view.Term} and is still silent at "
                    + $"{now}; its last heartbeat promised the next for {view.RoundDueAt}");
            }
        }
    }

    // What a leader takes a follower to hold, the follower has told, and has on disk; it never holds less.
    private void CheckMatches(int node, LeaderView view, IReadOnlyList<PeerStatus> peers)
    {
        for (int i = 0; i < peers.Count; i++)
        {
            int peer = peers[i].Peer.Value;
            long match = peers[i].MatchIndex.Value;
            long before = view.Matches[peer];
            if (match == before)
            {
                continue;
            }

            view.Matches[peer] = match;
            if (match == 0 && cluster.ChangesMembers)
            {
                // Who was removed and is taken in again is a stranger.
                continue;
            }

            long durable = oracle.LogOf(peer).DurablePeak(view.Term);
            if (match < before || (match > durable && !cluster.Nodes[peer - 1].Disk.IsDamaged))
            {
                oracle.Violate("match-index", $"node {node} leads term {view.Term} and takes node {peer} to match up "
                    + $"to {match}, after {before}; {durable} entries were durable there");
            }
        }
    }

    // Until it gives up, it refuses all writes (thesis section 3.10). A turn that ends one hand-over may begin another,
    // to the same node: on request, or by priority, which it does once in ten election timeouts at most.
    private void CheckTransfer(SimulatedNode node, LeaderView view, NodeId target)
    {
        Instant now = node.Clock.Now(cluster.Now);
        SimulationConfig config = cluster.Config;
        TimeSpan timeout = TimeSpan.FromMilliseconds(config.ElectionTimeoutMaxMilliseconds);
        if (target != view.Target || view.IsTransferAsked)
        {
            view.IsTransferAsked = false;
            (view.Target, view.TargetSince) = (target, now);
        }
        else if (!target.IsNone && now >= view.TargetSince + timeout && now >= view.PriorityAllowedAt
            && config.PriorityOf(target.Value) > config.PriorityOf(node.Number))
        {
            (view.TargetSince, view.PriorityAllowedAt) = (now, now + (10 * timeout));
        }
        else if (!target.IsNone && now > view.TargetSince + timeout)
        {
            oracle.Violate("transfer-overdue",
                $"node {node.Number} still hands term {view.Term} over to {target}, begun at {view.TargetSince}");
        }
    }

    private sealed class LeaderView(int nodes)
    {
        public Term Term { get; private set; }

        public long[] Matches { get; } = new long[nodes + 1];

        public NodeId Target { get; set; }

        public Instant TargetSince { get; set; }

        public Instant PriorityAllowedAt { get; set; }

        public Instant RoundDueAt { get; set; }

        public Instant RoundMissedAt { get; set; }

        public bool IsTransferAsked { get; set; }

        public void Begin(Term term)
        {
            Term = term;
            Array.Clear(Matches);
            Target = NodeId.None;
            PriorityAllowedAt = default;
            RoundDueAt = Instant.Never;
        }
    }
}
