using System.Security.Cryptography;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;

namespace Replication.Grpc.Tests.Authorization;

/// <summary>Issues tokens, by a wall clock that a test can advance.</summary>
internal sealed class TestIssuer : TimeProvider, IDisposable
{
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public TimeSpan Shift { get; set; }

    public string Pem => _key.ExportSubjectPublicKeyInfoPem();

    public string Jwks => $$"""
        { "keys": [{ "kty": "EC", "crv": "P-256", "kid": "one",
          "x": "{{Base64UrlEncoder.Encode(_key.ExportParameters(false).Q.X)}}",
          "y": "{{Base64UrlEncoder.Encode(_key.ExportParameters(false).Q.Y)}}" }] }
        """;

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Shift;

    public string Issue(string subject, Action<SecurityTokenDescriptor>? change = null)
    {
        SecurityTokenDescriptor token = new()
        {
            Claims = new Dictionary<string, object> { ["sub"] = subject },
            Issuer = "idp",
            Audience = "store",
            Expires = GetUtcNow().UtcDateTime.AddHours(1),
            SigningCredentials = new(new ECDsaSecurityKey(_key) { KeyId = "one" }, SecurityAlgorithms.EcdsaSha256),
        };
        change?.Invoke(token);
        return new JsonWebTokenHandler { SetDefaultTimesOnTokenCreation = false }.CreateToken(token);
    }

    public void Dispose() => _key.Dispose();
}
