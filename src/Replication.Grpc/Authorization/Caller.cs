using System.Collections.Concurrent;
using Grpc.Core;
using Replication.Access;

namespace Replication.Grpc.Authorization;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>An authenticated principal on one connection. Every check uses the current policy. Thread-safe.</summary>
internal sealed class Caller(AccessController access, Principal principal, Func<bool> isCurrent)
{
    private const int MaxForwarded = 1024;
    private const AccessRights AnyRight = AccessRights.Read | AccessRights.Write | AccessRights.Admin;

    private ConcurrentDictionary<string, Caller>? _forwarded;

    public AccessController Access => access;

    public Principal Principal => principal;

    /// <summary>Gets whether the credentials are unexpired, and the key of a token is still trusted.</summary>
    public bool IsCurrent => isCurrent();

    public bool AdministersAll =>
        access.Policy.RightsOf(principal, AccessPolicy.AllStores).AllowsAll(AccessRights.Admin, KeyRange.All);

    /// <summary>Gets or sets the cached view of the node's stores for this caller.</summary>
    public object? View { get; set; }

    /// <summary>Gets the caller of a call; null if the server has no policy.</summary>
    public static Caller? Of(ServerCallContext context) => context.GetHttpContext().Features.Get<Caller>();

    public void RequireCurrent(string operation)
    {
        if (!isCurrent())
        {
            const string Reason = "The credentials expired while the stream or connection was open. Open a new one.";
            _ = access.Deny(principal, AccessPolicy.AllStores, operation, Reason);
            throw Denials.ToStatus(RejectReason.CredentialsExpired, Reason);
        }
    }

    /// <summary>Gets the identity that a gateway has forwarded, or this caller if it is empty.</summary>
    /// <exception cref="AccessDeniedException">The policy does not list this caller as a gateway.</exception>
    public Caller OnBehalfOf(string identity)
    {
        if (identity.Length == 0)
        {
            return this;
        }

        ConcurrentDictionary<string, Caller> known = _forwarded ??= new(StringComparer.Ordinal);
        if (!known.TryGetValue(identity, out Caller? forwarded))
        {
            forwarded = new(access, access.AcceptForwarded(principal, identity), isCurrent);
            _forwarded = known.Count < MaxForwarded ? known : null;
            known[identity] = forwarded;
        }

        return forwarded;
    }

    /// <summary>Tells whether the caller may know that a group exists. Gateways need that to find leaders.</summary>
    public bool Sees(string group) =>
        access.Policy.RightsOf(principal, group).AllowsAny(AnyRight, KeyRange.All)
        || (principal.Gateway is null && access.Policy.IsGateway(principal));

    /// <summary>Tells whether the caller may see names and counts that come from all of some keys.</summary>
    public bool Inspects(string group, KeyRange keys) => access.Policy.RightsOf(principal, group) is var rights
        && (rights.ShowsAll(keys) || rights.AllowsAll(AccessRights.Admin, keys));

    public void RequireVisible(string group, string operation)
    {
        if (!Sees(group))
        {
            access.DemandAny(principal, AnyRight, group, KeyRange.All, operation);
        }
    }
}
