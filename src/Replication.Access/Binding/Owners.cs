using Replication.Access.Rules;
using Replication.Primitives;

namespace Replication.Access.Binding;

/// <summary>Identifies a caller by what stays the same when its credentials are renewed.</summary>
internal static class Owners
{
    public static OwnerId Require(in AccessCheck check, string target) => check.Principal.Owner ?? throw check.Deny(
        target, "its owner must have a certificate with a name, or a token with a subject");

    public static AccessDeniedException NeedsNode(in AccessCheck check, string target) => check.Deny(
        target, "only a node with a replica can check its owner. Wrap the result of ReplicaHost.KeyValueStore there");
}
