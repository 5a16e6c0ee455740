using System.Security.Cryptography.X509Certificates;
using Replication.Access;

namespace Replication.Grpc.Authorization;

/// <summary>A call as its rule sees it. The checks audit a denial and throw it.</summary>
/// <param name="Caller">Who calls.</param>
/// <param name="Certificate">The certificate of its connection.</param>
/// <param name="Operation">The name in audit events.</param>
internal readonly record struct RouteCall(Caller Caller, X509Certificate2? Certificate, string Operation)
{
    /// <summary>Requires some right in a group.</summary>
    public void DemandVisible(string group) => Caller.RequireVisible(group, Operation);

    /// <summary>Requires rights for every key of a range, without masks.</summary>
    public void Demand(AccessRights rights, string group, KeyRange range = default) =>
        Caller.Access.DemandAll(Caller.Principal, rights, group, range, Operation);

    public void DemandPlacement(string group, string? region, KeyRange range = default) =>
        Caller.Access.DemandPlacement(Caller.Principal, group, range, region, Operation);

    public void AuditAdministration(string group) =>
        Caller.Access.Audit.Record(
            AuditEvent.Of(AuditKind.Admin, Caller.Principal, Caller.Access.Policy.StoreOf(group), Operation, null));

    public AccessDeniedException Deny(string group, string reason) =>
        Caller.Access.Deny(Caller.Principal, group, Operation, reason);
}
