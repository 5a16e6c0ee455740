using Microsoft.Extensions.Logging;
using Replication.Grpc.Api;
using Replication.Grpc.Authorization;
using Replication.Grpc.Security;
using Replication.Grpc.Surveys;
using Replication.Hosting;

namespace Replication.Grpc;

/// <summary>Connects a node's access policy to its groups, its members and its audit log.</summary>
internal static class NodeAccess
{
    /// <summary>Creates the gate. <paramref name="served"/> returns null until the node has started.</summary>
    public static AccessGate CreateGate(
        AccessOptions options, NodeIdentity self, NodeReporter reporter, Func<IServedHost?> served,
        MemberPlacement placement, ILoggerFactory loggers, TimeProvider time)
    {
        RouteRules rules = new(
            () => reporter.Host?.Router.StoreNames ?? served()?.Groups,
            new(group => served()?.FindLinks(group)?.Status))
        {
            IsMember = certificate => !DiagnosticsService.MemberOf(reporter, certificate).IsNone,
            IsNode = shown => !OperatorCertificate.Authorize(shown, self.ClusterId).Node.IsNone,
        };
        AccessGate gate = new(options, $"{self.NodeId}", rules, loggers, time);
        gate.Access.IsOrdinaryGroup = group => reporter.Host?.Router.IsUnplaced(group) == true;
        gate.Access.ReplicaProblem = (group, allowed) => placement.FindProblem(served(), group, allowed);
        if (options.AuditLog is { } log)
        {
            gate.Access.Audit.AttachLog(log, () =>
                (reporter.Host is { } host && host.Router.IsPlaced(log) ? host.OpenLog(log) : served()?.FindLog(log))
                ?? throw new ReplicationException($"This node is starting, or has no replicated log '{log}'."));
        }

        return gate;
    }
}
