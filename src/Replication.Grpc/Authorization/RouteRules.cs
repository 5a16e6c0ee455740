using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using Replication.Access;
using Replication.Cluster.Standby;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using static Replication.Access.AccessRights;

namespace Replication.Grpc.Authorization;

/// <summary>Applies the <see cref="AccessRule"/> of a method before its handler runs.</summary>
/// <param name="groups">Lists the server's groups; null while it starts.</param>
/// <param name="links">The rules for link messages.</param>
internal sealed class RouteRules(Func<IEnumerable<string>?> groups, LinkAuthorization links)
{
    private const string Package = "/replication.v1.";
    private const int MaxWordLength = 128;

    private readonly ConcurrentDictionary<string, Rule> _rules = new(StringComparer.Ordinal);

    /// <summary>Gets the server's groups; null while it starts.</summary>
    public IEnumerable<string>? Groups => groups();

    /// <summary>Gets what tells whether a certificate is that of a current member of the server's cluster.</summary>
    public Func<X509Certificate2?, bool> IsMember { get; init; } = _ => false;

    /// <summary>Gets what tells whether a certificate names any node of the server's cluster.</summary>
    public Func<X509Certificate2?, bool> IsNode { get; init; } = _ => false;

    public static bool IsPublic(string route) => HealthMethods.HasRoute(route);

    /// <summary>Tells whether a stream checks each of its calls. Ending it would lose the results of writes.</summary>
    public static bool IsPipeline(string route) => route is Package + "KeyValue/PipelineMany";

    /// <summary>Finds the check of a route; null if it has none, and must be denied.</summary>
    public Rule? Find(string route) => _rules.TryGetValue(route, out Rule? known) ? known
        : Create(route) is { } rule ? _rules[route] = rule
        : null;

    private static AccessRights RightsOf(AccessRule rule, object? request) => rule switch
    {
        AccessRule.Read => Read,
        AccessRule.Write => Write,
        AccessRule.ReadWrite => Read | Write,
        AccessRule.Admin or AccessRule.NodeOrAdmin => Admin,
        AccessRule.WriteAdmin => Write | Admin,

        // An import trims before position 1 to wait for a durability level.
        AccessRule.Trim => request is LogTrimRequest { Before: 1 } ? Write : Write | Admin,
        _ => Read | Write | Admin,
    };

    private Rule? Create(string route)
    {
        if (RemoteMethods.Find(route) is { } method)
        {
            return new(method.Name, (call, request) => Demand(method, call, request));
        }

        return route is "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
            or "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
            ? new("Reflection", (call, _) => DemandStatus(call, ""))
            : null;
    }

    private void Demand(RemoteMethod method, RouteCall call, object? request)
    {
        string? named = method.GroupOf(request);
        string group = named ?? AccessPolicy.AllStores;
        foreach (string word in method.AuditWordsOf(request))
        {
            call = call with { Operation = $"{call.Operation} {DisplayText.Of(word, MaxWordLength)}" };
        }

        switch (method.Access)
        {
            case AccessRule.MemberOrStatus when IsMember(call.Certificate):
            case AccessRule.NodeOrAdmin when IsNode(call.Certificate):
                break;
            case AccessRule.Visible when group == StandbyMessage.Group:
                DemandStatus(call, "");
                break;
            case AccessRule.Visible:
                call.DemandVisible(group);
                break;
            case AccessRule.Status or AccessRule.MemberOrStatus:
                DemandStatus(call, named ?? "");
                break;
            case AccessRule.Export:
                call.DemandVisible(group);
                call.DemandPlacement(group, call.Caller.Principal.Region);
                call.Demand(Read | Admin, group);
                break;
            case AccessRule.LinkMessage or AccessRule.LinkStream:
                links.Demand(call, (LinkRequest)request!, isStream: method.Access == AccessRule.LinkStream);
                break;
            case AccessRule.LinkOperator:
                LinkAction action = method.LinkActionOf(request!);
                LinkAuthorization.DemandOperator(call, group, action.Kind, action.Link, action.Copied ?? []);
                break;
            default:
                call.Demand(RightsOf(method.Access, request), group);
                break;
        }
    }

    // Without a name, any group will do. A node that is starting only says so, and its client tries another.
    private void DemandStatus(RouteCall call, string group)
    {
        if (group.Length > 0 || groups()?.Any(call.Caller.Sees) == false)
        {
            call.DemandVisible(group.Length > 0 ? group : AccessPolicy.AllStores);
        }
    }

    /// <summary>The check of one route. Its request is null if the client streams.</summary>
    internal sealed record Rule(string Operation, Action<RouteCall, object?> Demand);
}
