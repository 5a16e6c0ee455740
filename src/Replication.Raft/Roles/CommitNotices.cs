using Replication.Raft.Primitives;
using Replication.Raft.Progress;

namespace Replication.Raft.Roles;

/// <summary>Tells followers of each commit at once, if they have asked for it.</summary>
/// <remarks>Request and notice are the ReadIndex messages with <see cref="ReadIndexRequest.NoRead"/>. Unlike a
/// heartbeat, a notice may name entries that the follower has not acknowledged, which saves a distant follower a round
/// trip.</remarks>
internal sealed class CommitNotices(RaftState state)
{
    /// <summary>The number of commits that one request covers. It is not a time, so an idle group needs no messages.
    /// </summary>
    public const int PerRequest = 256;

    public void OnRequested(PeerProgress peer)
    {
        if (peer.NoticesLeft == 0 && peer.CommitTold < state.CommitIndex)
        {
            Send(peer.Id);
        }

        peer.NoticesLeft = PerRequest;
    }

    public void OnCommitted()
    {
        foreach (PeerProgress peer in state.Peers.All)
        {
            if (peer.NoticesLeft > 0)
            {
                peer.NoticesLeft--;
                Send(peer.Id);
            }
        }
    }

    private void Send(NodeId follower) => state.Outbox.Send(new OutgoingMessage(OutgoingKind.ReadIndexReply)
    {
        From = state.Self,
        To = follower,
        Term = state.CurrentTerm,
        ReadId = ReadIndexRequest.NoRead,
        Confirmed = true,
        Index = state.CommitIndex,
    });
}
