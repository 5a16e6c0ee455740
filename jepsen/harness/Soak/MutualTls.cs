using System.Security.Cryptography.X509Certificates;
using Replication;

namespace Harness.Soak;

/// <summary>Connects a plain HTTP or gRPC client to a node that has TLS.</summary>
internal static class MutualTls
{
    public static SocketsHttpHandler HandlerOf(CertificateFiles files)
    {
        X509ChainPolicy trust = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.ImportFromPemFile(files.AuthorityPath!);
        return new()
        {
            UseProxy = false,
            SslOptions =
            {
                CertificateChainPolicy = trust,
                ClientCertificates = [X509Certificate2.CreateFromPemFile(files.CertificatePath!, files.KeyPath)],
            },
        };
    }
}
