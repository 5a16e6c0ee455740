using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>A transport that tries the address that a peer announces if its member address fails.</summary>
internal interface IFallbackTransport
{
    /// <summary>Gets the announced address if the latest connection had to use it; otherwise null.</summary>
    Uri? FallbackAddressOf(NodeId peer);
}
