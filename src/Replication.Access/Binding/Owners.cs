using Replication.Access.Rules;
using Replication.Primitives;

namespace Replication.Access.Binding;

/// <summary>Identifies a caller by what stays the same when its credentials are renewed.</summary>
internal static class Owners
{
    public static OwnerId Require(in AccessCheck check, string target) => check.Principal.Owner ?? throw check.Deny(
        target, "the policy sets 'bindToPrincipal', which needs a certificate or a token with a subject");

    public static AccessDeniedException NeedsNode(in AccessCheck check, string target) =>
        check.Deny(target, "the policy sets 'bindToPrincipal', which only a node's KeyValueStore can enforce");
}
