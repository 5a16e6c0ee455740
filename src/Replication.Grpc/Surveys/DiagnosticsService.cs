using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Replication.Access;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Grpc.Surveys;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.NodeDiagnostics</c>.</summary>
internal sealed class DiagnosticsService(NodeReporter reporter, ApiErrors errors, bool needsOperator, TimeProvider time)
    : NodeDiagnostics.NodeDiagnosticsBase
{
    private const int MaxChecks = 4;

    private int _checks;

    /// <summary>Gets the member that a certificate names; none if it names no current member.</summary>
    public static NodeId MemberOf(NodeReporter reporter, X509Certificate2? certificate) =>
        certificate is not null && NodeCertificateName.TryFind(certificate, out NodeCertificateName name)
            && name.ClusterId == reporter.ClusterId && reporter.Members.Any(member => member.NodeId == name.NodeId)
            ? name.NodeId
            : NodeId.None;

    public override async Task<NodeReport> GetReport(NodeReportRequest request, ServerCallContext context)
    {
        // Describing thousands of groups must not occupy a socket thread, which also receives heartbeats.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Caller? caller = Caller.Of(context);
        NodeId member = caller is null ? NodeId.None : MemberOf(reporter, CertificateOf(context));

        // Every member knows all placed groups from the catalog.
        NodeReport? report = reporter.Create(
            group => caller?.Sees(group.Name) != false || group.Raft.Membership.Find(member) is not null
                || (group.IsPlaced && !member.IsNone),
            request.IncludeActivity);
        foreach (StartupFileReport file in report?.UnusableFiles ?? [])
        {
            file.Problem = caller is { AdministersAll: false } ? "" : file.Problem;
        }

        if (report is not null && caller is not null && member.IsNone)
        {
            foreach (GroupReport group in report.Groups)
            {
                WorkReports.Filter(group, caller);
            }
        }

        return reporter.WithPlacement(
                report, name => !member.IsNone || caller?.Sees(name) != false, request.IncludePlan)
            ?? throw errors.Starting("", WriteOutcome.Unspecified);
    }

    public override async Task HashData(
        IAsyncStreamReader<HashDataRequest> requestStream, IServerStreamWriter<HashDataResponse> responseStream,
        ServerCallContext context)
    {
        RequireOperator(context, "Hashing data");
        bool isCounted = false;
        try
        {
            using HashSession session = new(Admit, time, reporter.Host?.RequestMemory);
            await session.ServeAsync(requestStream, responseStream, context.WorkToken()).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Add(ref _checks, isCounted ? -1 : 0);
        }

        // A stream counts from its first authorized request, so that a caller without the rights cannot block checks.
        IKeyValueEngine Admit(string group)
        {
            IKeyValueEngine engine = EngineOf(group, context);
            bool isFirst = !isCounted;
            isCounted = true;
            return isFirst && Interlocked.Increment(ref _checks) > MaxChecks
                ? throw new RpcException(new Status(
                    StatusCode.ResourceExhausted, $"This node already runs {MaxChecks} data checks. Retry later."))
                : engine;
        }
    }

    public override async Task<ConfirmClockResponse> ConfirmClock(
        ConfirmClockRequest request, ServerCallContext context)
    {
        RequireOperator(context, "Confirming the clock");
        ReplicaHost host = reporter.Host ?? throw errors.Starting("", WriteOutcome.Unspecified);
        if (request.UnixTimeMs is <= 0 or > ClockReport.MaxUnixMilliseconds)
        {
            throw new RpcException(new Status(
                StatusCode.InvalidArgument,
                $"unix_time_ms is {request.UnixTimeMs}. Give the current time in milliseconds since 1970."));
        }

        try
        {
            var actual = DateTimeOffset.FromUnixTimeMilliseconds(request.UnixTimeMs);
            return new()
            {
                Confirmed = await host.ConfirmClockAsync(actual, context.WorkToken()).ConfigureAwait(false),
            };
        }
        catch (Exception e) when (e is ArgumentException or ReplicationException or ObjectDisposedException)
        {
            bool isRefused = e is ArgumentException or GroupNotFoundException;
            throw new RpcException(
                new Status(isRefused ? StatusCode.FailedPrecondition : StatusCode.Unavailable, e.Message));
        }
    }

    private static X509Certificate2? CertificateOf(ServerCallContext context) =>
        context.GetHttpContext().Connection.ClientCertificate;

    private void RequireOperator(ServerCallContext context, string action)
    {
        X509Certificate2? certificate = CertificateOf(context);
        if (needsOperator
            && OperatorCertificate.Authorize(certificate, reporter.ClusterId) is not (null, { IsNone: true }))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                $"{action} requires a certificate that names an operator "
                    + $"({OperatorCertificate.NameOf(reporter.ClusterId)})."));
        }
    }

    // Runs for every request, so a change of the policy ends a check.
    private IKeyValueEngine EngineOf(string group, ServerCallContext context)
    {
        if (Caller.Of(context) is { } caller)
        {
            RouteCall call = new(caller, CertificateOf(context), "NodeDiagnostics/HashData");
            call.DemandVisible(group);
            call.DemandPlacement(group, caller.Principal.Region);
            call.Demand(AccessRights.Read | AccessRights.Admin, group);
        }

        ReplicaHost host = reporter.Host ?? throw errors.Starting(group, WriteOutcome.Unspecified);
        return host.FindGroup(group) is { Engine: { } engine, Client.IsWitness: false }
            ? engine
            : throw new RpcException(new Status(
                StatusCode.NotFound, $"Node {host.NodeId} holds no data of a store or log with that name."));
    }
}
