using Replication.Raft.Primitives;

namespace Replication.Raft.Inputs;

/// <summary>The driver has room again for entries that it refused to send to a peer.</summary>
internal sealed class SendingResumed(NodeId peer) : RaftInput
{
    public NodeId Peer => peer;
}
