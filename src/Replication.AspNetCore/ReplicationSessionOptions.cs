using Microsoft.AspNetCore.Http;

namespace Replication;

/// <summary>How session tokens travel over HTTP. Use the same values on all instances.</summary>
public sealed class ReplicationSessionOptions
{
    /// <summary>Gets or sets the request and response header; null or empty for none. A request that has it neither
    /// uses nor gets cookies. The default is <c>Replication-Session</c>.</summary>
    public string? HeaderName { get; set; } = "Replication-Session";

    /// <summary>Gets or sets whether cookies carry the token. The default is true.</summary>
    public bool UseCookie { get; set; } = true;

    /// <summary>Gets the cookie settings. Requests that only read set a second cookie, with the suffix <c>-read</c>.
    /// </summary>
    public CookieBuilder Cookie { get; } = new()
    {
        Name = "replication-session",
        HttpOnly = true,
        IsEssential = true,
        SameSite = SameSiteMode.Lax,
        SecurePolicy = CookieSecurePolicy.SameAsRequest,
    };

    /// <summary>Gets the base64 keys, of at least 32 bytes each. The first signs and all verify. By default there are
    /// none, and tokens are not signed.</summary>
    public IList<string> SigningKeys { get; } = [];
}
