using System.Buffers.Text;
using System.Text.Json;

namespace Replication.Access;

/// <summary>A principal as a gateway sends it. It is not signed: the gateway's certificate vouches for it.</summary>
internal sealed record ForwardedIdentity(
    int Version, IReadOnlyList<string> Names, IReadOnlyList<KeyValuePair<string, string>> Claims,
    string? Subject = null, string? Issuer = null, string? Region = null, ForwardedIdentity? Gateway = null)
{
    private const int CurrentVersion = 1;

    private bool IsValid => Version == CurrentVersion && Names.All(name => name is not null)
        && Gateway?.IsValid != false;

    public static string Encode(Principal principal) => Base64Url.EncodeToString(
        JsonSerializer.SerializeToUtf8Bytes(Of(principal), IdentityJson.Default.ForwardedIdentity));

    /// <summary>Returns null if the text is malformed or has another version.</summary>
    public static Principal? Decode(string text, Principal sender)
    {
        try
        {
            return JsonSerializer.Deserialize(Base64Url.DecodeFromChars(text), IdentityJson.Default.ForwardedIdentity)
                is { IsValid: true } identity ? identity.ToPrincipal(sender) : null;
        }
        catch (Exception e) when (e is FormatException or JsonException)
        {
            return null;
        }
    }

    private static ForwardedIdentity Of(Principal principal) => new(
        CurrentVersion, principal.CertificateNames, principal.Claims, principal.Subject, principal.Issuer,
        principal.Region, principal.Gateway is { } gateway ? Of(gateway) : null);

    private Principal ToPrincipal(Principal sender) => new()
    {
        CertificateNames = Names,
        Claims = Claims,
        Subject = Subject,
        Issuer = Issuer,
        Region = Region,
        Gateway = Gateway?.ToPrincipal(sender) ?? sender,
    };
}
