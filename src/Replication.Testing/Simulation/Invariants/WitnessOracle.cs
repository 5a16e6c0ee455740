using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks what witnesses have and when they get it, and that entries are in as many places as they should
/// be.</summary>
internal sealed class WitnessOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    // When each node appended the entry that it has at an index.
    private readonly Dictionary<(int Node, long Index), long> _appendedAt = [];

    // A witness waits neither for a peer that is silent, nor for one that lacks more than messages bring.
    private const long Behind = -1;

    // What each leader knew of a peer when its last turn ended.
    private readonly Dictionary<(int Node, NodeId Peer), long> _matched = [];
    private readonly Dictionary<(int Node, NodeId Peer), long> _answeredAt = [];

    /// <summary>A message reaches a node. A peer that answers after a long silence may have been given up a moment
    /// ago, since the last turn.</summary>
    public void Arrived(int node, PeerMessage arrived)
    {
        if (cluster.Config.Witnesses > 0
            && arrived is RaftPeerMessage { Message: (HeartbeatReply or AppendEntriesReply) and var message })
        {
            if (!IsRecent(_answeredAt.GetValueOrDefault((node, message.From), long.MinValue / 2)))
            {
                _matched[(node, message.From)] = Behind;
            }

            _answeredAt[(node, message.From)] = cluster.Now;
        }
    }

    /// <summary>A turn of a leader ended.</summary>
    public void TurnEnded(int node, IReadOnlyList<PeerStatus> peers)
    {
        for (int at = 0; at < peers.Count && cluster.Config.Witnesses > 0; at++)
        {
            PeerStatus peer = peers[at];
            _matched[(node, peer.Peer)] =
                peer.Mode == ProgressMode.Snapshot || !peer.IsActive ? Behind : peer.MatchIndex.Value;
        }
    }

    /// <summary>A node appended an entry.</summary>
    public void Appended(int node, EntryKind kind, LogId id)
    {
        if (kind == (cluster.Config.IsWitness(node) ? EntryKind.Command : EntryKind.CommandWithheld))
        {
            oracle.Violate("witness", $"node {node} appends {kind} {id}");
        }

        if (kind == EntryKind.CommandWithheld)
        {
            cluster.Probes.Reached(Probe.CommandWithheld);
        }

        if (cluster.Config.Witnesses > 0)
        {
            _appendedAt[(node, id.Index.Value)] = cluster.Now;
        }
    }

    /// <summary>A leader sends entries: a witness must not get what no node with data has, nor what one lacks that
    /// would take over and is well; from a leader that is being removed, nothing that no voter with data has.</summary>
    public void Sending(int node, AppendEntries append, in RaftStatus status, IReadOnlyList<PeerStatus> peers)
    {
        if (append.Entries.IsEmpty || !cluster.Config.IsWitness(append.To.Value))
        {
            return;
        }

        long last = append.LastIndex.Value;
        if (oracle.LogOf(node).Durable(last).Term != append.Entries.Span[^1].Term.Value)
        {
            oracle.Violate("witness", $"node {node} sends {append}, which is not durable there");
        }

        if (status.MembershipIndex.Value > last)
        {
            // Messages leave at the end of a turn: who could lead when this one was made isn't known any more.
            return;
        }

        if (!IsVoterWithData(status.Membership, append.From) && !WasOnAVoter(append, status.Membership))
        {
            oracle.Violate("witness", $"node {node} is being removed and sends {append}, which no voter with data has");
        }

        for (int at = 0; at < peers.Count; at++)
        {
            PeerStatus peer = peers[at];
            if (peer is { IsActive: true, Mode: ProgressMode.Replicate } && peer.MatchIndex.Value < last
                && IsVoterWithData(status.Membership, peer.Peer)
                && LacksNothingOld(node, peer.MatchIndex.Value)
                && LacksNothingOld(node, _matched.GetValueOrDefault((node, peer.Peer), peer.MatchIndex.Value)))
            {
                // Also when the turn began: else the message may be older than the answer that shows it well.
                oracle.Violate("witness", $"node {node} sends {append}, though node {peer.Peer}, which is well, has "
                    + $"entries up to {peer.MatchIndex} alone");
            }
        }
    }

    /// <summary>A node commits an entry.</summary>
    public void Committed(int node, long index, Membership before, Membership now)
    {
        CopyRule rule = cluster.Config.CommitRule;
        int copies = rule.DataCopiesMin;
        ShadowEntry entry = oracle.LogOf(node)[index];
        if (!Quorum.HasCopies(now, copies, HasIt) && !Quorum.HasCopies(before, copies, HasIt))
        {
            oracle.Violate(
                "commit-copies", $"node {node} commits entry {index}, which fewer than {copies} voters with data have");
        }

        if (!Quorum.HasRegions(now, rule, HasIt) && !Quorum.HasRegions(before, rule, HasIt))
        {
            oracle.Violate("commit-regions", $"node {node} commits entry {index} before it is durable for {rule}");
        }

        if (cluster.Config.Witnesses > 0 && !Quorum.IsHeldBy(
            now, other => !cluster.Config.IsWitness(other) && HasIt(other)))
        {
            cluster.Probes.Reached(Probe.WitnessStoodIn);
        }

        bool HasIt(int other) => oracle.LogOf(other).Durable(index) == entry;
    }

    /// <summary>A client is told that its write is committed, and where it asked for.</summary>
    /// <param name="id">The entry.</param>
    /// <param name="told">How many copies of the data the answer speaks of.</param>
    /// <param name="rule">What the client asked for; null for nothing.</param>
    public void Acknowledged(LogId id, int told, CopyRule? rule)
    {
        int copies = Enumerable.Range(1, cluster.Config.Nodes).Count(HasIt);
        if (told > copies)
        {
            oracle.Violate("receipt-copies", $"entry {id} is acknowledged with {told} data copies, but has {copies}");
        }

        if (rule is null)
        {
            return;
        }

        cluster.Probes.Reached(Probe.AcknowledgedByRule);
        if (copies < rule.DataCopiesMin)
        {
            oracle.Violate("acknowledged-copies", $"entry {id} is acknowledged for {rule}, but has {copies}");
        }

        // Whoever was a member when it was counted is one of the founders.
        if (!Quorum.HasRegions(cluster.Founders, rule, HasIt))
        {
            oracle.Violate("acknowledged-regions", $"entry {id} is acknowledged before it is durable for {rule}");
        }

        bool HasIt(int node) =>
            !cluster.Config.IsWitness(node) && oracle.LogOf(node).HasStored(id);
    }

    private bool LacksNothingOld(int node, long match) =>
        IsRecent(_appendedAt.GetValueOrDefault((node, match + 1), long.MinValue / 2));

    private bool IsRecent(long moment) =>
        cluster.Now - moment < cluster.Config.ElectionTimeoutMinMilliseconds * 800_000;

    // By the voters' disks: a leader that steps down in the same turn has forgotten what it knew of them.
    private bool WasOnAVoter(AppendEntries append, Membership membership) =>
        membership.Members.Any(member => member.Role == MemberRole.Voter
            && (oracle.LogOf(member.Id.Value).DurablePeak(append.Term) >= append.LastIndex.Value
                || cluster.Nodes[member.Id.Value - 1].Disk.IsDamaged));

    private static bool IsVoterWithData(Membership membership, NodeId node) =>
        membership.Members.Concat(membership.Outgoing).Any(member =>
            member.Id == node && member.Role == MemberRole.Voter);
}
