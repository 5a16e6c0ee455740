using System.Net;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Security;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Surveys;

/// <summary>A node's gRPC channels to its peers, with its own certificate. Idle connections close. Thread-safe.
/// </summary>
internal sealed class PeerChannels(GrpcTransportOptions options, TlsSettings tls, Guid clusterId, TimeProvider time)
    : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<NodeId, (Uri Address, NodeChannel Channel)> _channels = [];
    private bool _isDisposed;

    /// <returns>Null if this node may not dial the peer's address, or is stopping.</returns>
    public NodeChannel? Find(MemberReport peer)
    {
        if (!Uri.TryCreate(peer.PeerAddress, UriKind.Absolute, out Uri? known))
        {
            return null;
        }

        ClusterMember member = new(new(peer.NodeId), known);
        Uri address = GrpcTransportOptionsValidation.AddressOf(options, member);
        lock (_lock)
        {
            if (_isDisposed || GrpcTransportOptionsValidation.RefusalOf(options, member) is not null)
            {
                return null;
            }

            if (!_channels.TryGetValue(member.NodeId, out var open) || open.Address != address)
            {
                open.Channel?.Dispose();
                _channels[member.NodeId] = open = (address, Connect(member.NodeId, address));
            }

            return open.Channel;
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            foreach ((_, NodeChannel channel) in _channels.Values)
            {
                channel.Dispose();
            }
        }
    }

    private NodeChannel Connect(NodeId peer, Uri address) => new(new DnsEndPoint(address.Host, address.Port), new()
    {
        Tls = options.UsesTls
            ? async (stream, token) => await HandshakeStream
                .AuthenticateAsync(stream, tls.ToNode(address.Host, new(clusterId, peer)), token).ConfigureAwait(false)
            : null,
        ConnectTimeout = options.ConnectTimeout,
        IdleTimeout = TimeSpan.FromMinutes(1),
        Time = time,
    });
}
