using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>What the accepting side of peer connections is made of.</summary>
internal sealed record PeerListenerSettings
{
    public required IPeerJudge Judge { get; init; }

    /// <summary>Gets whether a dialler must show the certificate of a node.</summary>
    public required bool UsesTls { get; init; }

    public required ITransportHandler Handler { get; init; }

    /// <summary>Gets who is asked about each connection whose hello was judged well: null lets it stay, otherwise it is
    /// why not.</summary>
    public required Func<PeerHello, string?> Enter { get; init; }

    /// <summary>Gets who is told when a connection that was let in ended.</summary>
    public required Action<NodeId> Left { get; init; }

    public required TimeSpan ConnectTimeout { get; init; }

    public required TimeSpan KeepAliveInterval { get; init; }

    public required TimeSpan KeepAliveTimeout { get; init; }

    public required ILogger Logger { get; init; }

    public required TimeProvider Time { get; init; }
}
