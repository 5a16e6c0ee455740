using Microsoft.AspNetCore.Http;
using Replication.Settings;
using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Configuration;

/// <summary>The settings of <c>AddReplicationSessions</c>.</summary>
internal static class SessionSettings
{
    public static IReadOnlyList<Setting<ReplicationSessionOptions>> All { get; } =
    [
        // A null turns the header off, as an empty text does.
        new("HeaderName", (o, t) => o.HeaderName = t) { Expand = key => [new(key, key.Text)] },
        new("UseCookie", (o, t) => o.UseCookie = Flag(t)),
        new("SigningKeys", (o, t) => o.SigningKeys.Add(t)) { Expand = SettingValue.OfElements },
        new("Cookie:Name", (o, t) => o.Cookie.Name = t),
        new("Cookie:Path", (o, t) => o.Cookie.Path = t),
        new("Cookie:Domain", (o, t) => o.Cookie.Domain = t),
        new("Cookie:HttpOnly", (o, t) => o.Cookie.HttpOnly = Flag(t)),
        new("Cookie:IsEssential", (o, t) => o.Cookie.IsEssential = Flag(t)),
        new("Cookie:SameSite", (o, t) => o.Cookie.SameSite = Name<SameSiteMode>(t)),
        new("Cookie:SecurePolicy", (o, t) => o.Cookie.SecurePolicy = Name<CookieSecurePolicy>(t)),
        new("Cookie:Expiration", (o, t) => o.Cookie.Expiration = t.Length == 0 ? null : Duration(t)),
        new("Cookie:MaxAge", (o, t) => o.Cookie.MaxAge = t.Length == 0 ? null : Duration(t)),
        new("Cookie:Extensions", (o, t) => o.Cookie.Extensions.Add(t)) { Expand = SettingValue.OfElements },
    ];
}
