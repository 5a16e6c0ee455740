using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;
using Replication.Groups.Resources;
using Replication.Grpc.Peers;
using Replication.Grpc.Security;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Grpc;

/// <summary>Derives the settings of both ends of peer connections from a transport's options.</summary>
internal sealed class PeerSettings(GrpcTransportOptions options, IPeerJudge judge, TlsSettings tls, TimeProvider time)
{
    private readonly PeerBacklog _control = new(2 * Math.Min(options.ControlQueueBytesMax, long.MaxValue / 2));

    public PeerListenerSettings ToListen(ITransportHandler handler, PeerLinks links, ILogger logger) => new()
    {
        Judge = judge,
        UsesTls = options.UsesTls,
        Handler = handler,
        Enter = hello => FindCopy(links, hello) ?? Enter(links, new(hello.Identity.NodeId, hello.Address)),
        Left = links.Left,
        ConnectTimeout = options.ConnectTimeout,
        KeepAliveInterval = options.KeepAliveInterval,
        KeepAliveTimeout = options.KeepAliveTimeout,
        Logger = logger,
        Time = time,
    };

    public PeerLinkSettings ToDial(NodeId peer, Uri address, Action<NodeId, X509Certificate2> observe)
    {
        NodeCertificateName name = new(judge.Hello.Identity.ClusterId, peer);
        return new PeerLinkSettings
        {
            Peer = peer,
            Address = address,
            Tls = options.UsesTls ? () => tls.ToNode(address.Host, name, shown => observe(peer, shown)) : null,
            ConnectTimeout = options.ConnectTimeout,
            ReconnectDelayMin = options.ReconnectDelayMin,
            ReconnectDelayMax = options.ReconnectDelayMax,
            KeepAliveInterval = options.KeepAliveInterval,
            KeepAliveTimeout = options.KeepAliveTimeout,
            QueueMessagesMax = options.QueueMessagesMax,
            ControlQueueBytesMax = options.ControlQueueBytesMax,
            ControlBacklog = _control,
            BulkQueueBytesMax = options.BulkQueueBytesMax,
            Time = time,
        };
    }

    // After a restart this lasts only until the old connection fails, and until then nothing reaches the node anyway.
    private static string? FindCopy(PeerLinks links, PeerHello caller) =>
        links.Find(caller.Identity.NodeId) is { IsUp: true } link && link.PeerStart != caller.Boots.Latest
            ? $"node {caller.Identity.NodeId} is still connected at {link.Address.Authority} with another start of its "
                + "directory: unless it has just restarted, two nodes run from copies. Stop the copy, and start new "
                + "nodes with an empty directory"
            : null;

    private string? Enter(PeerLinks links, ClusterMember caller)
    {
        string? refusal = GrpcTransportOptionsValidation.RefusalOf(options, caller);
        return links.Enter(caller.NodeId, GrpcTransportOptionsValidation.AddressOf(options, caller), refusal);
    }
}
