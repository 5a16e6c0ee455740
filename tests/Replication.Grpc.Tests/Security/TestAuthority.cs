using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Replication.Grpc.Tests.Security;

/// <summary>Issues certificates for tests.</summary>
internal sealed class TestAuthority : IDisposable
{
    private readonly X509Certificate2 _root;

    public TestAuthority(string name = "test root", TestAuthority? issuer = null)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        DateTimeOffset now = DateTimeOffset.UtcNow;
        _root = issuer is null
            ? request.CreateSelfSigned(now.AddDays(-30), now.AddDays(30))
            : request.Create(issuer._root, now.AddDays(-29), now.AddDays(29), [1]).CopyWithPrivateKey(key);
        Certificate = X509CertificateLoader.LoadCertificate(_root.RawData);
    }

    /// <summary>Gets the root without its key.</summary>
    public X509Certificate2 Certificate { get; }

    /// <summary>Gets further extensions for the certificates that it issues.</summary>
    public List<X509Extension> Extensions { get; } = [];

    /// <summary>Gets or sets how long the certificates that it issues remain valid.</summary>
    public TimeSpan Validity { get; set; } = TimeSpan.FromDays(20);

    public static string NodeUri(Guid cluster, int node) => $"replication://{cluster:D}/node/{node}";

    public X509Certificate2 IssueNode(Guid cluster, int node, bool isExpired = false) =>
        Issue([NodeUri(cluster, node)], isExpired: isExpired);

    public X509Certificate2 Issue(string[] uris, string? host = null, bool isExpired = false, bool forServers = true)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new("CN=leaf", key, HashAlgorithmName.SHA256);
        OidCollection uses = [new Oid("1.3.6.1.5.5.7.3.2")];
        if (forServers)
        {
            uses.Add(new Oid("1.3.6.1.5.5.7.3.1"));
        }

        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(uses, false));
        SubjectAlternativeNameBuilder names = new();
        names.AddDnsName(host ?? "unused.example");
        foreach (string uri in uris)
        {
            names.AddUri(new Uri(uri));
        }

        request.CertificateExtensions.Add(names.Build());
        Extensions.ForEach(request.CertificateExtensions.Add);
        DateTimeOffset end = DateTimeOffset.UtcNow + (isExpired ? TimeSpan.FromDays(-1) : Validity);
        byte[] serial = RandomNumberGenerator.GetBytes(8);
        using X509Certificate2 issued = request.Create(_root, DateTimeOffset.UtcNow.AddDays(-20), end, serial);
        using X509Certificate2 withKey = issued.CopyWithPrivateKey(key);
        return X509CertificateLoader.LoadPkcs12(
            withKey.Export(X509ContentType.Pfx), null, X509KeyStorageFlags.Exportable);
    }

    public void Dispose()
    {
        _root.Dispose();
        Certificate.Dispose();
    }
}
