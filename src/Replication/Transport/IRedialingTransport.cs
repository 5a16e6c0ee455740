using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>A transport that pauses between its attempts to connect.</summary>
internal interface IRedialingTransport
{
    /// <summary>Makes the next attempt now, unless the peer is connected.</summary>
    void Redial(NodeId peer);
}
