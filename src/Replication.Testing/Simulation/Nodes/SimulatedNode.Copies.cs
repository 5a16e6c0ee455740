using Replication.Groups;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Nodes;

/// <content>Older copies of a disk: who must notice them, and that nobody takes a sound node for one.</content>
internal sealed partial class SimulatedNode
{
    private const string AcceptedRule = "older-copy-accepted";

    /// <summary>Gets by what the node's peers know it.</summary>
    public NodeDirectory Directory { get; }

    // As when connections open, one from each side.
    private void MeetPeers()
    {
        foreach (SimulatedNode peer in Cluster.Nodes)
        {
            if (peer != this && peer.IsAlive)
            {
                Judge(peer, this);
                Judge(this, peer);
            }
        }
    }

    private void Judge(SimulatedNode judge, SimulatedNode peer)
    {
        string? refusal = judge.Directory.Judge(peer.Directory, out bool isOlder);
        if (refusal is not null && !isOlder)
        {
            Cluster.Violate("peer-refused", $"node {judge.Number} refuses node {peer.Number}: {refusal}");
        }
        else if (refusal is null && isOlder)
        {
            Cluster.Violate(AcceptedRule, $"node {judge.Number} has met a start of node {peer.Number} that its disk "
                + "does not know, and accepts it");
        }
        else if (isOlder)
        {
            Cluster.Probes.Reached(Probe.OlderStartRefused);
        }
    }

    // The process takes no part: it only hears what its leaders remember of it.
    private void HearLeaders(NodeProcess process)
    {
        foreach (GroupReplica replica in process.Replicas)
        {
            if (replica.Of.Leader is { } leader && ForgottenBy(replica, leader) is { } heartbeat)
            {
                if (Refuses(replica.Group, heartbeat))
                {
                    Cluster.Probes.Reached(Probe.OlderLogRefused);
                }
                else
                {
                    Cluster.Violate(AcceptedRule, $"node {Number} goes on with a log up to "
                        + $"{replica.Group.Raft.LastLogId}, though it had acknowledged entry {heartbeat.CommitIndex} "
                        + $"to node {leader.Number} in term {heartbeat.Term}{Cluster.Suffix(replica.Of)}");
                }
            }
        }
    }

    // What a leader sends next to a node that lacks what it had acknowledged; null to others.
    private Heartbeat? ForgottenBy(GroupReplica replica, SimulatedNode leader)
    {
        ReplicaGroup leading = leader.Process!.Replicas[replica.Of.Index].Group;
        PeerStatus known = leading.Peers.FirstOrDefault(peer => peer.Peer.Value == Number);
        LogIndex held = LogIndex.Min(known.MatchIndex, leading.Raft.CommitIndex);
        RaftStatus own = replica.Group.Raft;
        Term term = leading.Raft.CurrentTerm;
        bool isForgotten = held > LogIndex.Zero
            && (term > own.CurrentTerm || (term == own.CurrentTerm && held > own.LastLogId.Index));
        return !isForgotten ? null : new Heartbeat
        {
            From = new NodeId(leader.Number),
            To = new NodeId(Number),
            Term = term,
            CommitIndex = held,
            Round = Heartbeat.NoRound,
        };
    }

    private static bool Refuses(ReplicaGroup group, Heartbeat heartbeat)
    {
        try
        {
            group.Received(heartbeat.From, new RaftPeerMessage(group.Id, heartbeat, []));
            return false;
        }
        catch (Exception error)
        {
            return error is DataDirectoryException;
        }
    }
}
