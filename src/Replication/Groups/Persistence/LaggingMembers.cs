using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups.Persistence;

/// <summary>Tells the members that are catching up from those that are absent. A long log is kept only for the former,
/// because a start reads all of it.</summary>
internal sealed class LaggingMembers
{
    /// <summary>How long a member that is catching up may be silent, for example while it reconnects.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(10);

    private Dictionary<NodeId, Instant>? _absentAt;

    /// <summary>Finds the last entry that no member needs which is catching up. Call it in every turn.</summary>
    /// <param name="raft">The group's core. Only a leader knows its peers, and only a leader sends entries.</param>
    /// <param name="checkpoint">The last entry of the newest durable checkpoint, and the largest result.</param>
    /// <param name="now">The current time.</param>
    public LogIndex Observe(RaftView raft, LogIndex checkpoint, Instant now)
    {
        if (!raft.IsLeader || raft.Status.CompactionFloor >= checkpoint)
        {
            _absentAt = null;
            return checkpoint;
        }

        LogIndex unneeded = checkpoint;
        IReadOnlyList<PeerStatus> peers = raft.Peers;
        for (int i = 0; i < peers.Count; i++)
        {
            PeerStatus peer = peers[i];
            if (peer.IsActive && peer.MatchIndex < checkpoint)
            {
                (_absentAt ??= [])[peer.Peer] = now + Grace;
            }

            if (_absentAt is not null && _absentAt.TryGetValue(peer.Peer, out Instant absentAt) && now < absentAt)
            {
                unneeded = LogIndex.Min(unneeded, peer.MatchIndex);
            }
        }

        return unneeded;
    }
}
