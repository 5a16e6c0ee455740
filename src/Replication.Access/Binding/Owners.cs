using System.Text;
using Replication.Access.Rules;
using Replication.Primitives;

namespace Replication.Access.Binding;

/// <summary>Identifies a caller by what stays the same when its credentials are renewed.</summary>
internal static class Owners
{
    /// <summary>Hashes the token's issuer and subject, or else the certificate's names; null without either.</summary>
    public static OwnerId? Of(Principal principal) => principal switch
    {
        { Subject: { Length: > 0 } subject } => Hash(["token", principal.Issuer ?? "", subject]),
        { CertificateNames: [_, ..] names } => Hash(["certificate", .. names.Order(StringComparer.Ordinal)]),
        _ => null,
    };

    public static OwnerId Require(in AccessCheck check, string target) => check.Principal.Owner ?? throw check.Deny(
        target, "the policy sets 'bindToPrincipal', which needs a certificate or a token with a subject");

    public static AccessDeniedException NeedsNode(in AccessCheck check, string target) =>
        check.Deny(target, "the policy sets 'bindToPrincipal', which only a node's KeyValueStore can enforce");

    private static OwnerId Hash(string[] parts) =>
        OwnerId.Of(Encoding.UTF8.GetBytes(string.Concat(parts.Select(part => $"{part.Length}:{part}"))));
}
