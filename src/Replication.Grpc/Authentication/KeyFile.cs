using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;
using Replication.Primitives;

namespace Replication.Grpc.Authentication;

/// <summary>Reads the keys that verify tokens from a JSON Web Key Set or from PEM.</summary>
internal static class KeyFile
{
    private const int MinSecretBits = 256;

    /// <exception cref="ArgumentException">The file is unreadable or has no usable key.</exception>
    public static SecurityKey[] Read(string path)
    {
        try
        {
            string text = BoundedInput.ReadText(path).Trim();
            SecurityKey[] keys = [.. text.StartsWith('{') ? FromJson(text) : FromPem(text)];
            return keys.Length > 0 ? keys : throw new FormatException("It has no signing key.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException or JsonException
            or ArgumentException or CryptographicException or NotSupportedException)
        {
            throw new ArgumentException(
                $"The token keys in '{path}' cannot be used. {Excerpt.OfMessage(e.Message)} Supply a JSON Web Key "
                    + "Set, or RSA or EC public keys or certificates as PEM.",
                e);
        }
    }

    private static IEnumerable<SecurityKey> FromJson(string text)
    {
        JsonWebKeySet set = new(text);
        IEnumerable<SecurityKey> secrets = set.Keys.Where(key => key is { Kty: "oct", Use: null or "" or "sig" })
            .Select(key => key.KeySize >= MinSecretBits
                ? new SymmetricSecurityKey(Base64UrlEncoder.DecodeBytes(key.K)) { KeyId = key.Kid }
                : throw new FormatException($"A secret has {key.KeySize} bits; the minimum is {MinSecretBits}."));
        return set.GetSigningKeys().Concat(secrets);
    }

    private static IEnumerable<SecurityKey> FromPem(string text)
    {
        for (; PemEncoding.TryFind(text, out PemFields pem); text = text[pem.Location.End..])
        {
            byte[] data = Convert.FromBase64String(text[pem.Base64Data]);
            PublicKey key = text[pem.Label] switch
            {
                "CERTIFICATE" => X509CertificateLoader.LoadCertificate(data).PublicKey,
                "PUBLIC KEY" => PublicKey.CreateFromSubjectPublicKeyInfo(data, out _),
                "RSA PUBLIC KEY" => FromPkcs1(data),
                var label => throw new FormatException($"It contains a block of the type {label}."),
            };
            yield return key.GetRSAPublicKey() is { } rsa ? new RsaSecurityKey(rsa)
                : key.GetECDsaPublicKey() is { } curve ? new ECDsaSecurityKey(curve)
                : throw new FormatException($"The key algorithm {key.Oid.Value} is not supported.");
        }

        if (text.Contains("-----BEGIN", StringComparison.Ordinal))
        {
            throw new FormatException("Its last PEM block is malformed.");
        }
    }

    private static PublicKey FromPkcs1(byte[] data)
    {
        using RSA rsa = RSA.Create();
        rsa.ImportRSAPublicKey(data, out _);
        return new PublicKey(rsa);
    }
}
