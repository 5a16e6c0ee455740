using Replication.Access;
using Replication.Access.Rules;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Authorization;

/// <summary>Keeps a restore under another name from bypassing the rules for the original name.</summary>
internal static class RestoreAuthorization
{
    public static void Demand(Caller caller, CreateRestoredStoreRequest request)
    {
        RouteCall call = new(caller, null, "Catalog/CreateRestoredStore");
        (string original, string copy) = (request.Origin.Store, request.Group);
        call.Demand(AccessRights.Read | AccessRights.Admin, original);
        call.DemandPlacement(original, caller.Principal.Region);

        // A demand would also refuse a node that may not store the copy, but only creates it elsewhere.
        AccessPolicy policy = caller.Access.Policy;
        if (!policy.RightsOf(caller.Principal, copy).AllowsAll(AccessRights.Read | AccessRights.Write, KeyRange.All))
        {
            throw call.Deny(copy, "filling the copy needs read and write on all its keys");
        }

        if (CopyRules.FindEscapedResidency(policy.Document, original, copy) is [_, ..] escaped)
        {
            throw call.Deny(
                copy, $"the copy would escape the residency rules for '{original}'. Add its name to 'stores' in "
                + Describe(escaped));
        }

        if (!request.AllowOtherAccess
            && CopyRules.FindDifferentAccess(policy.Document, original, copy) is [_, ..] different)
        {
            throw call.Deny(
                copy, $"other access rules would apply than to '{original}'. List both names in {Describe(different)}, "
                + "or accept that with --allow-other-access");
        }
    }

    private static string Describe(int[] lines) =>
        $"{(lines.Length == 1 ? "line" : "lines")} {string.Join(", ", lines.Take(20))} of the policy";
}
