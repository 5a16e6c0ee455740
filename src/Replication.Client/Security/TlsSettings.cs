using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Security;

/// <summary>Makes the TLS options of both ends out of a certificate and the trusted authorities.</summary>
/// <remarks>SslStream builds a chain before it calls the validation callback, so it needs the offline policy too.
/// Sessions are not resumed: a resumed session has lost its intermediates, and would outlive a renewal.</remarks>
internal sealed class TlsSettings(Func<TlsCredentials> current, TimeProvider time, ILogger logger)
{
    private static readonly List<SslApplicationProtocol> Http2Only = [SslApplicationProtocol.Http2];

    /// <summary>The options of a server for one connection.</summary>
    public SslServerAuthenticationOptions FromCaller(System.Net.EndPoint? from, bool requireClientCertificate) => new()
    {
        ServerCertificateContext = current().Context,
        ApplicationProtocols = Http2Only,
        ClientCertificateRequired = true,
        AllowTlsResume = false,
        CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
        CertificateChainPolicy = CertificateJudge.OfflinePolicy(current().Authorities),
        RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
            AcceptsCaller((X509Certificate2?)certificate, chain, requireClientCertificate, from),
    };

    /// <summary>The options of a dialler that expects one node, whatever host name it stands behind.</summary>
    public SslClientAuthenticationOptions ToNode(
        string host, NodeCertificateName expected, Action<X509Certificate2>? accepted = null) =>
        Client(host, certificate =>
        {
            if (!NodeCertificateName.TryFind(certificate, out NodeCertificateName name) || name != expected)
            {
                return $"it should be for {expected}, but it is {NodeCertificateName.Describe(certificate)}";
            }

            accepted?.Invoke(certificate);
            return null;
        });

    /// <summary>The options of a client that takes any node of a cluster.</summary>
    public SslClientAuthenticationOptions ToCluster(string host, Guid clusterId) =>
        Client(host, certificate =>
            NodeCertificateName.TryFind(certificate, out NodeCertificateName name) && name.ClusterId == clusterId
            ? null
            : $"it should be for a node of cluster {clusterId:D}, but is {NodeCertificateName.Describe(certificate)}");

    /// <summary>The options of a link, which takes a node of any cluster and then checks or pins that one.</summary>
    public SslClientAuthenticationOptions ToAnyNode(string host) => Client(host, certificate =>
        NodeCertificateName.TryFind(certificate, out _) ? null : $"it is {NodeCertificateName.Describe(certificate)}");

    /// <summary>The options of a client that trusts the host name.</summary>
    public SslClientAuthenticationOptions ToHost(string host) =>
        Client(host, certificate => certificate.MatchesHostname(host)
            ? null
            : $"it isn't for host '{host}'. Use a host name that it lists, or set ClusterId (--cluster-id) to accept "
                + "any node of the cluster");

    private SslClientAuthenticationOptions Client(string host, Func<X509Certificate2, string?> judgeName) => new()
    {
        TargetHost = host,
        ApplicationProtocols = Http2Only,
        ClientCertificateContext = current().Context,
        AllowTlsResume = false,
        CertificateChainPolicy = CertificateJudge.OfflinePolicy(current().Authorities),
        CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
        RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
        {
            string? refusal = certificate is not X509Certificate2 shown
                ? "no certificate was sent"
                : Validate(shown, chain, CertificateJudge.ServerUse) ?? judgeName(shown);
            if (refusal is not null)
            {
                logger.ServerCertificateRefused(host, refusal);
            }

            // Returning false would replace the reason with a generic message.
            return refusal is null
                ? true
                : throw new AuthenticationException($"The server's certificate was refused: {refusal}.");
        },
    };

    private bool AcceptsCaller(
        X509Certificate2? certificate, X509Chain? chain, bool isRequired, System.Net.EndPoint? from)
    {
        string? refusal = certificate is null
            ? isRequired ? "no certificate was sent, and this node requires one" : null
            : Validate(certificate, chain, CertificateJudge.ClientUse);
        if (refusal is not null)
        {
            logger.CallerCertificateRefused(from?.ToString() ?? "?", NodeCertificateName.Describe(certificate),
                refusal);
        }

        return refusal is null;
    }

    private string? Validate(X509Certificate2 certificate, X509Chain? shown, string use) => CertificateJudge.Judge(
        certificate, shown?.ChainPolicy.ExtraStore, current().Authorities, use, time.GetUtcNow());
}
