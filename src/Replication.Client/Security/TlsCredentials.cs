using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Replication.Grpc.Security;

/// <summary>What one end of a TLS connection presents and trusts. A reload replaces it as a whole.</summary>
/// <remarks>Connections may still use a replaced instance, so it is left to the garbage collector.</remarks>
internal sealed class TlsCredentials(
    X509Certificate2? certificate, X509Certificate2Collection intermediates, X509Certificate2Collection authorities)
{
    public X509Certificate2? Certificate => certificate;

    public X509Certificate2Collection Intermediates => intermediates;

    /// <summary>Gets the trusted roots; empty for those of the system.</summary>
    public X509Certificate2Collection Authorities => authorities;

    /// <summary>Gets the chain to present. Offline mode fetches neither issuers nor OCSP responses.</summary>
    public SslStreamCertificateContext? Context { get; } = certificate is { HasPrivateKey: true }
        ? SslStreamCertificateContext.Create(certificate, [.. intermediates, .. authorities], offline: true)
        : null;

    /// <summary>Gets the certificate, followed by its issuers; empty without a certificate.</summary>
    public IReadOnlyList<X509Certificate2> Chain => field ??= BuildChain();

    private X509Certificate2[] BuildChain()
    {
        if (certificate is null)
        {
            return [];
        }

        using X509Chain chain = new() { ChainPolicy = CertificateJudge.OfflinePolicy(authorities) };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        _ = chain.Build(certificate);
        return [.. chain.ChainElements.Select(element => element.Certificate)];
    }
}
