using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Quorums;

/// <summary>The voters of one configuration, as their leader sees them.</summary>
internal sealed class VoterSet
{
    private readonly bool _hasSelf;
    private readonly PeerProgress[] _peers;
    private readonly long[] _scratch;

    /// <summary>Finds the voters among the peers.</summary>
    /// <param name="members">The configuration.</param>
    /// <param name="self">This node, which may be none of the voters.</param>
    /// <param name="peers">The progress of all members but this node.</param>
    public VoterSet(IReadOnlyList<RaftMember> members, NodeId self, IReadOnlyList<PeerProgress> peers)
    {
        List<PeerProgress> voters = [];
        foreach (RaftMember member in members)
        {
            if (member.Votes && member.Id == self)
            {
                _hasSelf = true;
            }
            else if (member.Votes)
            {
                voters.Add(peers.First(peer => peer.Id == member.Id));
            }
        }

        _peers = [.. voters];
        _scratch = new long[_peers.Length + (_hasSelf ? 1 : 0)];
    }

    /// <summary>Gets whether this node and one other are a majority of these voters.</summary>
    /// <param name="other">The other; this node itself counts once.</param>
    public bool IsMajorityWith(NodeId other)
    {
        int both = _hasSelf ? 1 : 0;
        foreach (PeerProgress peer in _peers)
        {
            both += peer.Id == other ? 1 : 0;
        }

        return both >= Majority.Of(_scratch.Length);
    }

    /// <summary>Gets the highest value that a majority of these voters has reached.</summary>
    /// <param name="own">This node's value; counts only if it is one of the voters.</param>
    /// <param name="valueOf">The value of another.</param>
    public long Reached(long own, Func<PeerProgress, long> valueOf)
    {
        for (int at = 0; at < _peers.Length; at++)
        {
            _scratch[at] = valueOf(_peers[at]);
        }

        if (_hasSelf)
        {
            _scratch[^1] = own;
        }

        return Majority.Reached(_scratch);
    }
}
