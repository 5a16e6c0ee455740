using System.Security.Cryptography;
using Replication.Primitives;
using System.Security.Cryptography.X509Certificates;

namespace Replication.Grpc.Security;

/// <summary>Parses certificate and key files. Bad content throws <see cref="CryptographicException"/> or
/// <see cref="ArgumentException"/>.</summary>
internal static class CertificateFormats
{
    private const string NoPassword =
        "no password is set. Set CertificateFiles.Password or PasswordPath (--certificate-password-file).";

    /// <summary>Parses all certificates of a PEM, DER or PFX file. There is at least one.</summary>
    public static X509Certificate2Collection Certificates(byte[] content, string? password)
    {
        X509Certificate2Collection certificates = [];
        string text = BoundedInput.Text(content);
        if (text.AsSpan().Count("-----BEGIN CERTIFICATE-----") is > 0 and int blocks)
        {
            // The import skips malformed blocks, so a half-written file would silently lose certificates.
            certificates.ImportFromPem(text);
            Require(certificates.Count == blocks, "A PEM certificate in it is incomplete or malformed.");
        }
        else if (content is [0x30, ..])
        {
            certificates = X509Certificate2.GetCertContentType(content) == X509ContentType.Pkcs12
                ? LoadPfx(content, password)
                : [X509CertificateLoader.LoadCertificate(content)];
        }

        Require(certificates.Count > 0, "It holds no certificate in PEM, DER or PFX format.");
        return certificates;
    }

    /// <summary>Parses a chain in any order, and attaches the private key to its leaf.</summary>
    /// <param name="content">The certificate file.</param>
    /// <param name="key">The key file; null if the certificate file contains the key.</param>
    /// <param name="password">The password of either.</param>
    public static (X509Certificate2 Leaf, X509Certificate2Collection Others) Chain(
        byte[] content, byte[]? key, string? password)
    {
        X509Certificate2Collection all = Certificates(content, password);
        X509Certificate2 leaf = all.FirstOrDefault(each => each.HasPrivateKey)
            ?? all.FirstOrDefault(each => !all.Any(other => !other.Equals(each) && other.Issuer == each.Subject))
            ?? all[0];
        all.Remove(leaf);
        return (leaf.HasPrivateKey ? leaf : WithKey(leaf, BoundedInput.Text(key ?? content), password), all);
    }

    private static X509Certificate2Collection LoadPfx(byte[] content, string? password)
    {
        try
        {
            return X509CertificateLoader.LoadPkcs12Collection(content, password);
        }
        catch (CryptographicException e) when (password is null)
        {
            throw new CryptographicException($"The PFX file is encrypted or damaged, and {NoPassword}", e);
        }
    }

    private static X509Certificate2 WithKey(X509Certificate2 leaf, string key, string? password)
    {
        Require(Has("PRIVATE KEY-----"), "The private key is missing. Name a PEM key file, or use a PFX file.");
        Require(
            !Has("Proc-Type: 4,ENCRYPTED"),
            "The key uses legacy OpenSSL encryption. Convert it with 'openssl pkcs8 -topk8 -in OLD -out NEW'.");
        bool isEncrypted = Has("BEGIN ENCRYPTED PRIVATE KEY");
        Require(!isEncrypted || password is not null, $"The private key is encrypted, but {NoPassword}");
        X509Certificate2 result;
        try
        {
            result = isEncrypted
                ? X509Certificate2.CreateFromEncryptedPem(leaf.ExportCertificatePem(), key, password)
                : X509Certificate2.CreateFromPem(leaf.ExportCertificatePem(), key);
        }
        catch (CryptographicException e) when (isEncrypted)
        {
            throw new CryptographicException("The password is wrong, or the key does not match the certificate.", e);
        }

        // TLS on Windows cannot use a key that exists only in memory.
        return OperatingSystem.IsWindows()
            ? X509CertificateLoader.LoadPkcs12(result.Export(X509ContentType.Pkcs12), null)
            : result;

        bool Has(string marker) => key.Contains(marker, StringComparison.Ordinal);
    }

    private static void Require(bool isTrue, string message)
    {
        if (!isTrue)
        {
            throw new CryptographicException(message);
        }
    }
}
