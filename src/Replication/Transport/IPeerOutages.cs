using Replication.Raft.Primitives;

namespace Replication.Transport;

/// <summary>A transport that knows why it cannot connect to a peer.</summary>
internal interface IPeerOutages
{
    /// <returns>Null if the peer is connected, or is not dialed.</returns>
    PeerOutage? OutageOf(NodeId peer);
}

/// <summary>A connection to a peer that is down.</summary>
/// <param name="Duration">For how long.</param>
/// <param name="Reason">Why the last attempt failed; null if none has ended yet.</param>
/// <param name="IsRefused">Whether something replied, and the handshake failed. Waiting does not cure that.</param>
internal sealed record PeerOutage(TimeSpan Duration, string? Reason, bool IsRefused);
