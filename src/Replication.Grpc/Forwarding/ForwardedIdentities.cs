using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Access;
using Replication.Grpc.Authorization;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Security;

namespace Replication.Grpc.Forwarding;

/// <summary>Decides whether to believe a request that claims to come from another node. Thread-safe.</summary>
/// <remarks>Only the certificate of a member that holds data can vouch for a caller's certificate. A token is verified
/// again here. Without TLS nothing is believed, so the headers give no rights.</remarks>
internal sealed class ForwardedIdentities(PeerGroups peers, AccessGate? gate)
{
    private const int MaxCertificates = 1024;

    private readonly ConcurrentDictionary<string, X509Certificate2> _certificates = new(StringComparer.Ordinal);

    public static bool IsClaimed(ServerCallContext context) =>
        context.GetHttpContext().Request.Headers.ContainsKey(RoutingHeaders.Forwarded);

    /// <summary>Gives the request its original caller, or ends it.</summary>
    public void Accept(ServerCallContext context, object? request)
    {
        HttpContext http = context.GetHttpContext();
        X509Certificate2? node = http.Connection.ClientCertificate;
        bool isHost = http.Request.Headers[RoutingHeaders.Forwarded] == RoutingHeaders.ForHost;
        if (RemoteMethods.RoutedGroupOf(context.Method, request) is null && !RouteRules.IsPipeline(context.Method)
            && context.Method != StoreMethods.WatchMany.Path)
        {
            throw Deny(context, "this method is never forwarded");
        }

        NodeCertificateName name = default;
        if (peers.UsesTls)
        {
            if (node is null || !NodeCertificateName.TryFind(node, out name) || name.ClusterId != peers.ClusterId)
            {
                throw Deny(context, "only a node of this cluster may forward a call");
            }

            if (!peers.HoldsData(name.NodeId))
            {
                // This node may be the one that lags, so another replica is worth a try.
                throw peers.Moved("", $"does not know node {name.NodeId} as a member that holds data");
            }
        }
        else if (isHost && gate is not null)
        {
            throw Deny(context, "under a policy, a node needs TLS to use the groups of other nodes");
        }

        string shown = node is null || isHost ? "" : http.Request.Headers[RoutingHeaders.Certificate].ToString();
        http.Features.Set<ITlsConnectionFeature>(new ForwardedCall
        {
            Node = node,
            IsHost = isHost,
            IsMember = () => peers.HoldsData(name.NodeId),
            Key = isHost ? RoutingHeaders.ForHost : shown,
            ClientCertificate = isHost ? node : shown.Length == 0 ? null : Parse(context, shown),
        });
    }

    private X509Certificate2 Parse(ServerCallContext context, string text)
    {
        if (_certificates.TryGetValue(text, out X509Certificate2? known))
        {
            return known;
        }

        if (_certificates.Count >= MaxCertificates)
        {
            _certificates.Clear();
        }

        try
        {
            return _certificates[text] = X509CertificateLoader.LoadCertificate(Convert.FromBase64String(text));
        }
        catch (Exception e) when (e is FormatException or CryptographicException)
        {
            throw Deny(context, "the forwarded certificate is malformed");
        }
    }

    private AccessDeniedException Deny(ServerCallContext context, string reason)
    {
        X509Certificate2? shown = context.GetHttpContext().Connection.ClientCertificate;
        Principal sender = shown is null ? Principal.Anonymous : Principal.FromCertificate(shown);
        return gate?.Access.Deny(sender, "", context.Method, reason) ?? new($"Access denied: {reason}.");
    }
}
