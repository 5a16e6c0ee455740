using Replication.Groups;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Nodes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks, while the fault lasts, that a leader who is of no use gives way: one that hears no majority
/// (thesis section 6.2), and one whose disk alone hangs (decision 0038).</summary>
internal sealed class StepDownOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    // Each may need two: the second for a leader who has overslept, or who tries another hand-over.
    private const int TimeoutsMax = 3;

    // For a leader who has stood still since its start (decision 0038).
    private const int GraceTimeouts = 2;

    private readonly LeaderView[] _nodes =
        [.. Enumerable.Range(0, cluster.Config.Nodes + 1).Select(_ => new LeaderView(cluster.Config.Nodes))];

    private TimeSpan Timeout => TimeSpan.FromMilliseconds(cluster.Config.ElectionTimeoutMaxMilliseconds);

    /// <summary>An answer has arrived at a node, for its next turn.</summary>
    public void Answered(int node, int from) => _nodes[node].Heard[from] = true;

    /// <summary>A node has learned whether a peer is damaged. A damaged one cannot take over.</summary>
    public void HealthReported(int node, int from, bool isDamaged) => _nodes[node].IsDamaged[from] = isDamaged;

    /// <summary>The disk of a node has finished a flush.</summary>
    public void Flushed(int node) => _nodes[node].Hang.End();

    /// <summary>A turn of a leader ended.</summary>
    public void TurnEnded(SimulatedNode node, ReplicaGroup group)
    {
        LeaderView view = _nodes[node.Number];
        if (view.Term != group.Raft.CurrentTerm || !ReferenceEquals(view.Membership, group.Raft.Membership))
        {
            (view.Term, view.Membership) = (group.Raft.CurrentTerm, group.Raft.Membership);
            view.Silence.End();
            view.Hang.End();
        }

        CheckSilence(node, view);
        CheckHang(node, view, group);
    }

    private void CheckSilence(SimulatedNode node, LeaderView view)
    {
        view.Heard[node.Number] = true;
        if (Quorum.IsHeldBy(view.Membership, view.IsHeard))
        {
            Array.Clear(view.Heard);
            view.Silence.End();
        }

        // Followers of an idle group are asked later, and get time anew when it wakes.
        int timeoutsMax = TimeoutsMax + (cluster.Config.IdleHeartbeatMilliseconds > 0 ? 1 : 0)
            + (node.Process!.HasStalled ? GraceTimeouts : 0);
        TimeSpan timeout = Timeout + TimeSpan.FromMilliseconds(cluster.Config.IdleHeartbeatMilliseconds);
        if (view.Silence.Count(node.Clock.Now(cluster.Now), timeout) >= timeoutsMax)
        {
            oracle.Violate("leader-unheard", $"node {node.Number} still leads term {view.Term}, though it has heard "
                + $"no majority for {timeoutsMax} timeouts");
        }
    }

    private void CheckHang(SimulatedNode node, LeaderView view, ReplicaGroup group)
    {
        RaftStatus status = group.Raft;
        if (status.DurableIndex == status.LastLogId.Index || !status.TransferTarget.IsNone
            || !HasSuccessor(group, view))
        {
            view.Hang.End();
        }
        else if (view.Hang.Count(node.Clock.Now(cluster.Now), Timeout) >= TimeoutsMax)
        {
            oracle.Violate("leader-hangs", $"node {node.Number} does not hand term {view.Term} over, though its disk "
                + $"has finished nothing for {TimeoutsMax} timeouts in which a voter had its whole log");
        }
    }

    private static bool HasSuccessor(ReplicaGroup group, LeaderView view)
    {
        IReadOnlyList<PeerStatus> peers = group.Peers;
        for (int i = 0; i < peers.Count; i++)
        {
            if (peers[i].IsActive && peers[i].MatchIndex == group.Raft.LastLogId.Index
                && IsVoter(group.Raft.Membership, peers[i].Peer) && !view.IsDamaged[peers[i].Peer.Value])
            {
                return true;
            }
        }

        return false;
    }

    // Who votes only in the outgoing configuration is not given the lead.
    private static bool IsVoter(Membership membership, NodeId node) =>
        membership.Members.Any(member => member.Id == node && member.Role == MemberRole.Voter);

    // A process may stand still, so only turns count: however long a pause is, it is one timeout.
    private sealed class Timeouts
    {
        private Instant _since = Instant.Never;
        private int _count;

        public void End() => (_since, _count) = (Instant.Never, 0);

        public int Count(Instant now, TimeSpan timeout)
        {
            _since = Instant.Min(_since, now);
            if (now > _since + timeout)
            {
                _since = now;
                _count++;
            }

            return _count;
        }
    }

    private sealed class LeaderView
    {
        public LeaderView(int nodes)
        {
            Heard = new bool[nodes + 1];
            IsDamaged = new bool[nodes + 1];
            IsHeard = node => Heard[node];
        }

        public bool[] IsDamaged { get; }

        public Term Term { get; set; }

        public Membership Membership { get; set; } = Membership.None;

        /// <summary>Gets from whom an answer came since a majority was last heard.</summary>
        public bool[] Heard { get; }

        public Func<int, bool> IsHeard { get; }

        public Timeouts Silence { get; } = new();

        public Timeouts Hang { get; } = new();
    }
}
