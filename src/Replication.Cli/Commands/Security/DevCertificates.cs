using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Replication.Access;

namespace Replication.Cli.Commands;

/// <summary>Issues certificates with the names and key usages that docs/secure/security.md requires.</summary>
internal static class DevCertificates
{
    private static readonly Oid ServerAuth = new("1.3.6.1.5.5.7.3.1");
    private static readonly Oid ClientAuth = new("1.3.6.1.5.5.7.3.2");

    /// <summary>Returns PEM texts by file name. Without an issuer, they include a new CA and its key.</summary>
    public static Dictionary<string, string> Create(
        Guid cluster, int nodes, string[] hosts, int days, X509Certificate2? issuer, Identities extra)
    {
        // Backdated for machines whose clocks are behind.
        DateTimeOffset now = TimeProvider.System.GetUtcNow();
        (DateTimeOffset from, DateTimeOffset until) = (now.AddHours(-1), now.AddDays(days));
        using ECDsa caKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 ca = issuer is null
            ? Request($"Replication development CA {cluster}", caKey, isAuthority: true).CreateSelfSigned(from, until)
            : new(issuer);
        Dictionary<string, string> files = new() { ["ca.pem"] = ca.ExportCertificatePem() };
        if (issuer is null)
        {
            files["ca.key"] = caKey.ExportPkcs8PrivateKeyPem();
        }

        // A certificate cannot be valid for longer than its issuer.
        from = from < ca.NotBefore ? ca.NotBefore : from;
        until = until > ca.NotAfter ? ca.NotAfter : until;
        string[] region = extra.Region is null ? [] : [Principal.RegionName(extra.Region)];
        hosts = ["localhost", "127.0.0.1", "::1", .. hosts, .. region];
        for (int node = 1; node <= nodes; node++)
        {
            Issue($"node{node}", [ServerAuth, ClientAuth], Names($"replication://{cluster:D}/node/{node}", hosts));
        }

        Issue("operator", [ClientAuth], Names($"replication://{cluster:D}/operator", region));
        using ECDsa tokenKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        files["token.pem"] = tokenKey.ExportSubjectPublicKeyInfoPem();
        files["token.key"] = tokenKey.ExportPkcs8PrivateKeyPem();
        Array.ForEach(extra.Clients, name => Issue(name, [ClientAuth], region is [] ? null : Names(null, region)));
        Array.ForEach(extra.Gateways, name => Issue(name, [ServerAuth, ClientAuth], Names(null, hosts)));
        return files;

        void Issue(string name, OidCollection usages, X509Extension? names)
        {
            if (files.Keys.Contains($"{name}.pem", StringComparer.OrdinalIgnoreCase))
            {
                throw new ArgumentException($"The name '{name}' is reserved or given twice. Choose another.");
            }

            using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            CertificateRequest request = Request(name, key, isAuthority: false);
            request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(usages, critical: false));
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
                ca, includeKeyIdentifier: true, includeIssuerAndSerial: false));
            if (names is not null)
            {
                request.CertificateExtensions.Add(names);
            }

            using X509Certificate2 issued = request.Create(ca, from, until, RandomNumberGenerator.GetBytes(16));
            files[$"{name}.pem"] = issued.ExportCertificatePem();
            files[$"{name}.key"] = key.ExportPkcs8PrivateKeyPem();
        }
    }

    private static CertificateRequest Request(string name, ECDsa key, bool isAuthority)
    {
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isAuthority, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(
            isAuthority ? X509KeyUsageFlags.KeyCertSign : X509KeyUsageFlags.DigitalSignature, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private static X509Extension Names(string? identity, string[] hosts)
    {
        SubjectAlternativeNameBuilder names = new();
        if (identity is not null)
        {
            names.AddUri(new Uri(identity));
        }

        foreach (string host in hosts.Distinct())
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        return names.Build();
    }

    /// <summary>The named holders, and the region that every certificate attests.</summary>
    internal sealed record Identities(string[] Clients, string[] Gateways, string? Region);
}
