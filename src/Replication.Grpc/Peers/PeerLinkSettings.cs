using System.Net.Security;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Groups.Resources;
using Replication.Grpc.Wire;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Peers;

/// <summary>What a link to one peer is made of.</summary>
internal sealed record PeerLinkSettings
{
    public required NodeId Peer { get; init; }

    /// <summary>Gets where it is dialled.</summary>
    public required Uri Address { get; init; }

    public HostResolver Resolver { get; init; } = HostResolver.Default;

    /// <summary>Gets which of the host name's addresses is tried first.</summary>
    public uint Rotation { get; init; }

    /// <summary>Makes the TLS options for one connection; null for plain text.</summary>
    public Func<SslClientAuthenticationOptions>? Tls { get; init; }

    public required TimeSpan ConnectTimeout { get; init; }

    public required TimeSpan ReconnectDelayMin { get; init; }

    public required TimeSpan ReconnectDelayMax { get; init; }

    public required TimeSpan KeepAliveInterval { get; init; }

    public required TimeSpan KeepAliveTimeout { get; init; }

    public required int QueueMessagesMax { get; init; }

    public required long ControlQueueBytesMax { get; init; }

    /// <summary>Gets the limit that the control queues of all peers share.</summary>
    public PeerBacklog? ControlBacklog { get; init; }

    public required long BulkQueueBytesMax { get; init; }

    public required TimeProvider Time { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;
}
