using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Grpc.Api;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Forwarding;
using Replication.Grpc.Founding;
using Replication.Grpc.Health;
using Replication.Grpc.Linking;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc;

/// <summary>What a node's port serves to clients and operators, as opposed to its peers. Thread-safe.</summary>
internal sealed class NodeServices : IAsyncDisposable
{
    private readonly GrpcTransportOptions _options;
    private readonly NodeIdentity _identity;
    private readonly CertificateSource _certificates;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly KeyValueApi _keyValue;
    private readonly RequestCounter _requests;
    private readonly DashboardSlot _dashboard = new();
    private readonly PeerChannels _peerChannels;
    private IServedHost? _host;
    private CancellationTokenRegistration _faultWatch;

    public NodeServices(
        GrpcTransportOptions options, NodeIdentity identity, CertificateSource certificates, TlsSettings tls,
        ILoggerFactory loggers, ILogger logger, TimeProvider time)
    {
        (_options, _identity, _certificates, _logger, _time) = (options, identity, certificates, logger, time);
        Errors = new(identity.NodeId, Addresses);
        _keyValue = new(identity.NodeId, Addresses, Errors, _time) { HasPolicy = options.Access.HasPolicy };
        Membership = new MembershipApi(
            identity.NodeId, Addresses, Errors, AuthorizeChange,
            member => GrpcTransportOptionsValidation.RefusalOf(_options, member))
        {
            Placement = new(options, tls, identity.ClusterId, _time),
        };
        _requests = RequestCounter.OfNode(identity.ClusterId, identity.NodeId.Value, _time);
        Reporter = new(identity.ClusterId, Addresses, () => _certificates.Current, _requests);
        _peerChannels = new(options, tls, identity.ClusterId, _time);
        Gate = options.Access.HasPolicy
            ? NodeAccess.CreateGate(
                options.Access, identity, Reporter, () => _host, Membership.Placement, loggers, _time)
            : null;
        Gate?.SetCertificate(_certificates.Current.Certificate);
        Memory = new(_logger);
        Forwarder = new(
            new(identity.NodeId, options, tls, Reporter, Addresses, _time), Gate, Errors, Memory, _time);
        Reporter.Files = new(
            Instruments.OfNode(identity.ClusterId, identity.NodeId), _certificates, Gate,
            () => Reporter.Host?.KeyProblem);
    }

    public required Func<NodeId, bool> IsConnectedTo { get; init; }

    public HealthState Health { get; } = new();

    public NodeAddresses Addresses { get; } = new();

    public ApiErrors Errors { get; }

    public MembershipApi Membership { get; }

    public NodeReporter Reporter { get; }

    /// <summary>Gets what enforces the policy; null if the node has none.</summary>
    public AccessGate? Gate { get; }

    public PortMemory Memory { get; }

    public CallForwarder Forwarder { get; }

    public void AddTo(ServiceTable services, DataDirectory? directory, WaitingNode? waiting)
    {
        bool needsOperator = _options.UsesTls && Gate is null;
        HistoryService history = new(_keyValue, Forwarder, _time, _logger);
        (LeaseService leases, LogService logs) = (new(_keyValue), new(_keyValue.Calls, _time));
        services
            .Add(new HealthService(Health, IsReadyAsync, _time))
            .Add(new BackupService(() => _host?.Backups, Errors, _identity.ClusterId, needsOperator))
            .Add(new DiagnosticsService(Reporter, Errors, needsOperator, _time))
            .Add(new KeyValueService(_keyValue, _time, _logger) { Forwarder = Forwarder })
            .Add(new IndexService(_keyValue))
            .Add(new RoutingService(Forwarder.Peers, _keyValue.Calls, Errors))
            .Add(history).Add(leases).Add(logs).Add(new StampedWriteService(_keyValue.Calls, leases, history, logs))
            .Add(new LinkService(_keyValue.Calls, AuthorizeChange))
            .Add(new LinkAdminService(new LinkService(_keyValue.Calls, AuthorizeChange)))
            .Add(new StandbyAdminService(new LinkService(_keyValue.Calls, AuthorizeChange)))
            .Add(new CatalogService(() => _host?.Catalog, Errors, AuthorizeChange, Membership.Placement)
            {
                Purges = () => _host?.StandbyHost?.Purges,
            })
            .Add(new ImportService(_keyValue.Calls, _identity.ClusterId, needsOperator))
            .Add(new EnrollmentService(_identity, directory, waiting, AuthorizeChange))
            .Add(new StateMachineService(_keyValue.Calls, _logger))
            .Add(new RecoveryService(Membership, Errors))
            .Add(new ClusterService(Membership, Errors))
            .Add(Membership);
    }

    /// <summary>Authenticates a request for metrics, and tells whether its caller may see every group.</summary>
    public async Task<bool> MayScrapeAsync(HttpContext http)
    {
        Viewer viewer = await Viewer.AdmitAsync(http, Gate, _options.UsesTls ? _certificates.Current : null, _time)
            .ConfigureAwait(false);
        return _host!.Groups.All(viewer.Sees);
    }

    public Task<bool> IsReadyAsync() =>
        Health.IsServing && _host is { } host ? host.IsReadyAsync() : Task.FromResult(false);

    /// <summary>Collects the reports of all members with this node's credentials; no nodes while it starts. The result
    /// has all groups of this node, so filter it before showing it to a caller.</summary>
    public Task<Survey> SurveyAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        SurveyAsync(timeout, includeActivity: false, cancellationToken);

    public Task<Survey> SurveyAsync(TimeSpan timeout, bool includeActivity, CancellationToken cancellationToken) =>
        new ClusterSurvey([], _peerChannels.Find, _time)
        {
            DialsPeers = true,
            Local = () => Reporter.WithPlacement(Reporter.Create(_ => true, includeActivity), _ => true),
            Request = new() { IncludeActivity = includeActivity },
        }.RunAsync(timeout, cancellationToken);

    /// <summary>Starts recording events, if it has not. Returns null while the node starts or stops.</summary>
    public DashboardFeed? OpenDashboard(IEnumerable<GrpcTransport> neighbors)
    {
        DashboardFeed? feed = _dashboard.Open(() => new(CreateSource(), _time, _logger));
        return Reporter.Host is null ? null : feed;

        NodeDashboard CreateSource() => new(
            Reporter, id => IsConnectedTo(new(id)), (limit, token) => SurveyAsync(limit, includeActivity: true, token),
            neighbors.Select(neighbor => neighbor.Reporter), AdmitAsync);

        ValueTask<Viewer> AdmitAsync(Microsoft.AspNetCore.Http.HttpContext http) =>
            Viewer.AdmitAsync(http, Gate, _options.UsesTls ? _certificates.Current : null, _time);
    }

    public void Serve(IServedHost host, CancellationToken faulted)
    {
        // The catalog may place the log on other nodes. The writer warns if it cannot reach one.
        if (_options.Access.AuditLog is { } log && host.FindLog(log) is null
            && Reporter.Host?.Router.MayRoute(log) != true)
        {
            _logger.AuditLogMissing(log);
        }

        _host = host;
        _keyValue.Host = host;
        Memory.FindStore = group => host.FindStore(group)?.Replica;
        Membership.Host = host;
        Health.IsServing = true;
        _faultWatch = faulted.UnsafeRegister(static health => ((HealthState)health!).IsServing = false, Health);
    }

    /// <summary>Reports the node as not serving, and ends the background work. Calls in progress may finish.</summary>
    public async Task StopAsync()
    {
        Health.IsServing = false;
        await _faultWatch.DisposeAsync().ConfigureAwait(false);
        await _dashboard.DisposeAsync().ConfigureAwait(false);
        _requests.Dispose();
        Reporter.Files?.Dispose();
        _peerChannels.Dispose();
    }

    /// <summary>Releases what calls need. The listener must be closed.</summary>
    public ValueTask DisposeAsync()
    {
        Forwarder.Peers.Dispose();
        return Gate?.DisposeAsync() ?? default;
    }

    // A policy replaces the operator's certificate, and has been applied by now. A node must still be a member.
    public (string? Refusal, NodeId Node) AuthorizeChange(ServerCallContext context) =>
        Gate is null ? AuthorizeByCertificate(context) : (null, AuthorizeByCertificate(context).Node);

    // Plain text has no names: whoever reaches the port may write, and pose as a peer.
    private (string? Refusal, NodeId Node) AuthorizeByCertificate(ServerCallContext context) =>
        _options.UsesTls && !ForwardedCall.IsFromHost(context)
        ? OperatorCertificate.Authorize(
            context.GetHttpContext().Connection.ClientCertificate, _identity.ClusterId)
        : (null, NodeId.None);
}
