using System.Security.Cryptography.X509Certificates;

namespace Replication.Grpc.Security;

/// <summary>Rejects, with <see cref="ArgumentException"/>, an own certificate that the other end would refuse.
/// </summary>
internal static class OwnCertificate
{
    /// <summary>Checks a node's key, name, dates, usage and chain.</summary>
    public static void ValidateNode(TlsCredentials credentials, NodeCertificateName expected, DateTimeOffset now)
    {
        X509Certificate2 own = credentials.Certificate
            ?? throw new ArgumentException("CertificateFiles is set, but neither its CertificatePath nor Certificate.");
        Require(own, own.HasPrivateKey, "has no private key.");
        Require(
            own,
            NodeCertificateName.TryFind(own, out NodeCertificateName name) && name == expected,
            $"must name {expected}, but is {NodeCertificateName.Describe(own)}.");
        if (credentials.Authorities.Count == 0)
        {
            throw new ArgumentException("Authorities is empty: no peer's certificate could be checked. Add the root "
                + "certificate, or set CertificateFiles.AuthorityPath.");
        }

        ValidateDates(own, now);
        Require(
            own,
            own.Extensions.OfType<X509KeyUsageExtension>()
                .All(usage => usage.KeyUsages.HasFlag(X509KeyUsageFlags.DigitalSignature)),
            "lacks the key usage digitalSignature. Issue it again with that usage.");
        string? fault = FaultFor(null);
        Require(own, fault is null, $"fails validation: {fault}. Supply its intermediates with the certificate, and "
            + "its root as an authority.");
        Require(
            own,
            (FaultFor(CertificateJudge.ServerUse) ?? FaultFor(CertificateJudge.ClientUse)) is null,
            "and its issuers must allow the extended key usages serverAuth and clientAuth. Issue it again with both.");

        string? FaultFor(string? use) =>
            CertificateJudge.Judge(own, credentials.Intermediates, credentials.Authorities, use, now);
    }

    /// <summary>Checks a gateway's key, dates and usage. Its issuer may differ from that of its clients.</summary>
    public static void ValidateGateway(TlsCredentials credentials, DateTimeOffset now)
    {
        X509Certificate2 own = credentials.Certificate
            ?? throw new ArgumentException("CertificateFiles is set, but neither its CertificatePath nor Certificate.");
        Require(own, own.HasPrivateKey, "has no private key.");
        ValidateDates(own, now);
        Require(
            own,
            own.Extensions.OfType<X509EnhancedKeyUsageExtension>()
                .All(usage => usage.EnhancedKeyUsages[CertificateJudge.ServerUse] is not null),
            "lacks the extended key usage serverAuth. Issue it again, as 'replication certs --gateways' does.");

        // Otherwise any public authority could issue an identity.
        Require(own, credentials.Authorities.Count > 0, "needs the authority of client certificates. Add its root.");
    }

    /// <summary>Checks that a certificate is valid now.</summary>
    public static void ValidateDates(X509Certificate2 own, DateTimeOffset now)
    {
        Require(own, now <= own.NotAfter, $"expired at {own.NotAfter.ToUniversalTime():u}. Renew it.");
        Require(
            own, now >= own.NotBefore, $"is not valid before {own.NotBefore.ToUniversalTime():u}. Check the clock.");
    }

    private static void Require(X509Certificate2 own, bool isTrue, string problem)
    {
        if (!isTrue)
        {
            throw new ArgumentException($"Certificate '{own.Subject}' {problem}");
        }
    }
}
