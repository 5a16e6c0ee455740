using System.Diagnostics;
using System.Net;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Access;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Diagnostics;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Forwarding;
using Replication.Grpc.Founding;
using Replication.Grpc.Health;
using Replication.Grpc.Linking;
using Replication.Grpc.Peers;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Invoking.Routing;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Grpc;

/// <summary>
/// The network of a node: frames over TCP or TLS to its peers, and for clients the key-value API, the members of groups
/// and the health service as gRPC, on one port.
/// </summary>
/// <remarks>
/// To each peer this node dials two connections, so that entries never delay votes and heartbeats. Nodes of the cluster
/// that are no members as far as this node knows are heard, and answered while they stay connected.
/// Clients are answered with status Unavailable until <see cref="Serve(ReplicaHost)"/> names the host. Callable from
/// any thread.
/// </remarks>
public sealed class GrpcTransport
    : ITransport, ILinkTransport, ILinkDirectory, IFallbackTransport, IPlacementPolicy, ILivenessServer,
    IRoutingTransport, IEnrollingTransport, IRedialingTransport, IPeerOutages
{
    private readonly GrpcTransportOptions _options;
    private readonly IPeerJudge _judge;
    private readonly DataDirectory? _directory;
    private readonly WaitingNode? _waiting;
    private readonly QueuedLoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly TlsSettings _tls;
    private readonly CertificateSource _certificates;
    private readonly ConnectionLimiter _connections;
    private readonly PortMemory _memory;
    private readonly HealthState _health = new();
    private readonly NodeAddresses _addresses = new();
    private readonly ApiErrors _errors;
    private readonly KeyValueApi _keyValue;
    private readonly MembershipApi _membership;
    private readonly PeerSettings _peerSettings;
    private readonly PeerLinks _links;
    private readonly LinkRoutes _linkRoutes;
    private readonly NodeReporter _reporter;
    private readonly RequestCounter _requests;
    private readonly DashboardSlot _dashboard = new();
    private readonly PeerChannels _peerChannels;
    private readonly AccessGate? _gate;
    private readonly CallForwarder _forwarder;
    private ITransportHandler? _handler;
    private IServedHost? _host;
    private CertificateMonitor? _certificateMonitor;
    private GrpcListener? _listener;
    private CancellationTokenRegistration _faultWatch;

    // One close for all who ask, so that the port is free for each of them when it ends.
    private readonly Lazy<Task> _closed;

    /// <summary>Creates the network of the node that a data directory belongs to.</summary>
    /// <param name="options">The settings; checked here.</param>
    /// <param name="directory">The open data directory: identity, members, and what is known of the peers' directories.
    /// Not disposed here.</param>
    /// <param name="loggers">Where log lines go; nowhere by default.</param>
    /// <param name="time">The clock; the system's by default.</param>
    /// <exception cref="ArgumentException">A setting or the policy is invalid, or the certificate cannot be
    /// loaded, is not this node's, or fails the check of its chain, usage and dates.</exception>
    public GrpcTransport(
        GrpcTransportOptions options, DataDirectory directory, ILoggerFactory? loggers = null,
            TimeProvider? time = null)
        : this(options, JudgeOf(directory), directory.Members, loggers, time) => _directory = directory;

    internal GrpcTransport(
        GrpcTransportOptions options,
        IPeerJudge judge,
        IReadOnlyList<ClusterMember> members,
        ILoggerFactory? loggers,
        TimeProvider? time, WaitingNode? waiting = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        NodeIdentity identity = judge.Hello.Identity;
        GrpcTransportOptionsValidation.Validate(options, identity, members);
        (_options, _judge, _waiting) = (options, judge, waiting);
        _loggers = new QueuedLoggerFactory(loggers ?? NullLoggerFactory.Instance);
        _logger = _loggers.CreateLogger("Replication.Grpc");
        _time = time ?? TimeProvider.System;
        TlsCredentials configured = new(options.Certificate, options.IntermediateCertificates, options.Authorities);
        CertificateFiles? files = options.CertificateFiles?.ForNode(identity.NodeId.Value);
        _certificates = new CertificateSource(configured, files, ValidateCertificate, _logger);
        _tls = new TlsSettings(() => _certificates.Current, _time, _logger);
        _connections = new ConnectionLimiter(
            open => ConnectionBudget.OfProcess(options.MaxClientConnections, open), _time, _logger);
        _closed = new Lazy<Task>(CloseAsync);
        _errors = new(identity.NodeId, _addresses);
        _keyValue = new(identity.NodeId, _addresses, _errors, _time) { HasPolicy = options.Access.HasPolicy };
        _membership = new MembershipApi(
            identity.NodeId, _addresses, _errors, AuthorizeChange,
            member => GrpcTransportOptionsValidation.RefusalOf(_options, member))
        {
            Placement = new(options, _tls, identity.ClusterId, _time),
        };
        _peerSettings = new(options, judge, _tls, _time);
        _links = new PeerLinks(CreateLink, _logger);
        _linkRoutes = new LinkRoutes(options, _tls, _time);
        _requests = RequestCounter.OfNode(identity.ClusterId, identity.NodeId.Value, _time);
        _reporter = new(identity.ClusterId, _addresses, () => _certificates.Current, _requests);
        _peerChannels = new(options, _tls, identity.ClusterId, _time);
        SetMembers(members);
        _gate = options.Access.HasPolicy
            ? NodeAccess.CreateGate(
                options.Access, identity, _reporter, () => _host, _membership.Placement, _loggers, _time)
            : null;
        _gate?.SetCertificate(_certificates.Current.Certificate);
        _memory = new(_logger);
        _forwarder = new(
            new(identity.NodeId, options, _tls, _reporter, _addresses, _time), _gate, _errors, _memory, _time);
        _reporter.Files = new(
            Instruments.OfNode(identity.ClusterId, identity.NodeId), _certificates, _gate,
            () => _reporter.Host?.KeyProblem);
    }

    /// <summary>Gets the current policy and the audit trail; null if the node has no policy.</summary>
    public AccessController? Access => _gate?.Access;

    internal NodeReporter Reporter => _reporter;

    IGroupAccess? IRoutingTransport.Peers => _reporter.Host is null ? null : _forwarder.Peers;

    internal IEnumerable<string> Routes => _listener!.Routes;

    internal PortResources Resources => new(_options, _tls, _connections, _gate, _loggers, _time, _memory);

    /// <summary>Authenticates a request for metrics, and tells whether its caller may see every group.</summary>
    internal async Task<bool> MayScrapeAsync(HttpContext http)
    {
        Viewer viewer = await Viewer.AdmitAsync(http, _gate, _options.UsesTls ? _certificates.Current : null, _time)
            .ConfigureAwait(false);
        return _host!.Groups.All(viewer.Sees);
    }

    /// <summary>
    /// Gets the bound address; null before the start. Its port is the real one also where 0 was asked for.
    /// </summary>
    public Uri? Address => _listener?.Address;

    /// <summary>
    /// Gets the number of messages that were dropped, because a queue was full, no connection stood or the node is
    /// unknown.
    /// </summary>
    public long DroppedMessages => _links.Dropped;

    /// <summary>Gets whether messages to a peer can leave.</summary>
    /// <param name="peer">The peer.</param>
    /// <returns>False also for nodes that are no peers.</returns>
    public bool IsConnectedTo(NodeId peer) => _links.Find(peer) is { IsUp: true };

    /// <summary>Gets why the last attempt to reach a peer failed.</summary>
    /// <param name="peer">The peer.</param>
    /// <returns>Null if it did not.</returns>
    public string? LastFailureOf(NodeId peer) => _links.Find(peer)?.LastFailure;

    /// <inheritdoc/>
    /// <exception cref="IOException">The endpoint is in use, or not one of this machine.</exception>
    public async ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(handler);
        _handler = handler;
        PeerListener peers = new(ListenerSettings(handler));
        await ListenAsync(new ServiceTable(), peers.RunAsync, cancellationToken).ConfigureAwait(false);
        _links.Start();
        LogStart();
    }

    /// <summary>Listens until a bootstrap or an existing cluster starts the node. Meanwhile peers are neither dialed
    /// nor accepted, and clients are rejected so that they try another node.</summary>
    internal static async Task WaitForBootstrapAsync(
        GrpcTransportOptions options, FoundingDirectory directory, ClusterLevel allowed, ILoggerFactory loggers,
        TimeProvider time, Action listening, CancellationToken cancellationToken)
    {
        WaitingNode node = new(directory, options, loggers.CreateLogger("Replication.Grpc"), time);
        ExistingClusterDetector detector = new(directory.Identity, options.ReconnectDelayMax, time);
        GrpcTransport transport = new(options, detector, directory.Members, loggers, time, node);
        await using (transport.ConfigureAwait(false))
        {
            // The detector refuses every peer, so nothing reaches a handler.
            PeerListener peers = new(transport.ListenerSettings(handler: null!));
            BootstrapService service = new(node, allowed, detector, transport.AuthorizeChange);
            transport._errors.StartPhase = "empty: run 'replication bootstrap' for a new cluster, or else "
                + "'replication node add' or 'node replace' with the endpoints of running members";
            await transport.ListenAsync(new ServiceTable().Add(service), peers.RunAsync, cancellationToken)
                .ConfigureAwait(false);
            detector.Listening();
            listening();
            await node.Start.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    ICandidateChannel IEnrollingTransport.Dial(Uri address, NodeId member) =>
        new CandidateChannel(new(member, address), _judge.Hello.Identity.ClusterId, _options, _tls, _time);

    async Task ILivenessServer.ServeDuringAsync(string phase, Func<Task> work, CancellationToken cancellationToken)
    {
        string usualPhase = _errors.StartPhase;
        (_errors.StartPhase, _health.IsServing) = (phase, true);
        await ListenAsync(new ServiceTable(), peers: null, cancellationToken).ConfigureAwait(false);

        // After a failure, disposing the transport closes the listener.
        await work().ConfigureAwait(false);
        await _listener!.StopAsync(TimeSpan.Zero).ConfigureAwait(false);
        await _listener.DisposeAsync().ConfigureAwait(false);
        await (_certificateMonitor?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        (_listener, _certificateMonitor, _errors.StartPhase, _health.IsServing) = (null, null, usualPhase, false);
    }

    internal Task<bool> IsReadyAsync() =>
        _health.IsServing && _host is { } host ? host.IsReadyAsync() : Task.FromResult(false);

    /// <summary>Collects the reports of all members with this node's credentials; no nodes while it starts. The result
    /// has all groups of this node, so filter it before showing it to a caller.</summary>
    internal Task<Survey> SurveyAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        SurveyAsync(timeout, includeActivity: false, cancellationToken);

    internal Task<Survey> SurveyAsync(TimeSpan timeout, bool includeActivity, CancellationToken cancellationToken) =>
        new ClusterSurvey([], _peerChannels.Find, _time)
        {
            DialsPeers = true,
            Local = () => _reporter.WithPlacement(_reporter.Create(_ => true, includeActivity), _ => true),
            Request = new() { IncludeActivity = includeActivity },
        }.RunAsync(timeout, cancellationToken);

    /// <summary>Starts recording events, if it has not. Returns null while the node starts or stops.</summary>
    internal DashboardFeed? OpenDashboard(IEnumerable<GrpcTransport> neighbors)
    {
        DashboardFeed? feed = _dashboard.Open(() => new(CreateSource(), _time, _logger));
        return _reporter.Host is null ? null : feed;

        NodeDashboard CreateSource() => new(
            _reporter, id => IsConnectedTo(new(id)), (limit, token) => SurveyAsync(limit, includeActivity: true, token),
            neighbors.Select(neighbor => neighbor.Reporter), AdmitAsync);

        ValueTask<Viewer> AdmitAsync(Microsoft.AspNetCore.Http.HttpContext http) =>
            Viewer.AdmitAsync(http, _gate, _options.UsesTls ? _certificates.Current : null, _time);
    }

    private async Task ListenAsync(ServiceTable services, ConnectionFilter? peers, CancellationToken cancellationToken)
    {
        bool needsOperator = _options.UsesTls && _gate is null;
        HistoryService history = new(_keyValue, _forwarder, _time, _logger);
        (LeaseService leases, LogService logs) = (new(_keyValue), new(_keyValue.Calls, _time));
        services
            .Add(new HealthService(_health, IsReadyAsync, _time))
            .Add(new BackupService(() => _host?.Backups, _errors, _judge.Hello.Identity.ClusterId, needsOperator))
            .Add(new DiagnosticsService(_reporter, _errors, needsOperator, _time))
            .Add(new KeyValueService(_keyValue, _time, _logger) { Forwarder = _forwarder })
            .Add(new RoutingService(_forwarder.Peers, _keyValue.Calls, _errors))
            .Add(history).Add(leases).Add(logs).Add(new StampedWriteService(_keyValue.Calls, leases, history, logs))
            .Add(new LinkService(_keyValue.Calls, AuthorizeChange))
            .Add(new LinkAdminService(new LinkService(_keyValue.Calls, AuthorizeChange)))
            .Add(new CatalogService(() => _host?.Catalog, _errors, AuthorizeChange, _membership.Placement))
            .Add(new ImportService(_keyValue.Calls, _judge.Hello.Identity.ClusterId, needsOperator))
            .Add(new EnrollmentService(_judge.Hello.Identity, _directory, _waiting, AuthorizeChange))
            .Add(new StateMachineService(_keyValue.Calls, _logger))
            .Add(new RecoveryService(_membership, _errors))
            .Add(new ClusterService(_membership, _errors))
            .Add(_membership);
        GrpcListener listener = new(
            _options.Listen,
            services,
            _options.UsesTls ? _tls.Server(_options.RequireClientCertificate) : null,
            _loggers,
            _options.StopGrace,
            filter: peers,
            limiter: _connections,
            gate: _gate,
            forwarder: _forwarder,
            memory: _memory,
            time: _time);
        _listener = listener;
        await listener.StartAsync(cancellationToken).ConfigureAwait(false);
        NodeIdentity self = _judge.Hello.Identity;
        _certificateMonitor = _options.UsesTls
            ? new CertificateMonitor(_certificates, _time, _logger, Instruments.OfNode(self.ClusterId, self.NodeId))
            : null;
    }

    /// <summary>Reads <see cref="GrpcTransportOptions.CertificateFiles"/> now instead of within 10 s. New connections
    /// use the result; open ones are not affected.</summary>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <returns>False if the files are invalid. The reason is logged, and the previous certificates stay.</returns>
    public Task<bool> ReloadCertificatesAsync(CancellationToken cancellationToken = default) =>
        _certificates.ReloadAsync(cancellationToken);

    /// <summary>Reads the certificate files, the policy file and the token keys now.</summary>
    /// <returns>False if one of them is invalid. The reason is logged, and its previous content stays in use.</returns>
    public async Task<bool> ReloadAsync() =>
        await ReloadCertificatesAsync().ConfigureAwait(false)
        & (_gate is null || await _gate.ReloadAsync().ConfigureAwait(false));

    /// <summary>
    /// Answers clients with the stores of a host from now on, and reports health as serving until the host is faulted.
    /// </summary>
    /// <param name="host">The running host whose transport this is.</param>
    public void Serve(ReplicaHost host)
    {
        ArgumentNullException.ThrowIfNull(host);
        (_reporter.Host, _memory.Requests) = (host, host.RequestMemory);
        Serve(new ServedReplicaHost(host, _time, _logger), host.Faulted);
    }

    /// <inheritdoc/>
    public void Send(NodeId receiver, PeerMessage message) => _links.Send(receiver, [message]);

    /// <inheritdoc/>
    public void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages) => _links.Send(receiver, messages);

    /// <inheritdoc/>
    public int ProtocolVersionOf(NodeId peer) =>
        _links.Find(peer) is { IsUp: true } link ? link.Version
        : peer == _judge.Hello.Identity.NodeId ? PeerMessageCodec.VersionMax
        : PeerMessageCodec.Version;

    /// <inheritdoc/>
    public void SetMembers(IReadOnlyList<ClusterMember> members)
    {
        ArgumentNullException.ThrowIfNull(members);
        Dictionary<NodeId, Uri> dialled = [];
        foreach (ClusterMember member in members)
        {
            if (member.NodeId == _judge.Hello.Identity.NodeId)
            {
                // One that the membership doesn't say stays as it was.
                _judge.Address = member.Address.IsAbsoluteUri ? member.Address : _judge.Hello.Address;
            }
            else if (GrpcTransportOptionsValidation.RefusalOf(_options, member) is { } refusal)
            {
                _logger.MemberWithoutWay(member.NodeId.Value, refusal);
            }
            else
            {
                dialled[member.NodeId] = GrpcTransportOptionsValidation.AddressOf(_options, member);
            }
        }

        _addresses.Set(members.Select(member => (member.NodeId, AdvertisedAddressOf(member))));
        _reporter.Members = [.. members];
        _links.SetMembers(dialled);
    }

    /// <summary>
    /// Closes every connection, after <see cref="GrpcTransportOptions.StopGrace"/> at the latest. Peers and clients
    /// get that time to read their last responses. Entries that wait for peers are dropped.
    /// </summary>
    /// <returns>Completes when the port is free.</returns>
    public ValueTask DisposeAsync() => new(_closed.Value);

    Uri? IFallbackTransport.FallbackAddressOf(NodeId peer) => _links.Find(peer)?.FallbackAddress;

    void IRedialingTransport.Redial(NodeId peer) => _links.Find(peer)?.Wake();

    PeerOutage? IPeerOutages.OutageOf(NodeId peer) => _links.Find(peer)?.Outage;

    bool IPlacementPolicy.AllowsPlacement(string group, NodeId peer) =>
        _gate is null || (peer == _judge.Hello.Identity.NodeId
            ? MemberPlacement.Allows(_gate.Access.Policy, group, _gate.Access.Region)
            : _membership.Placement.Allows(_gate.Access.Policy, group, peer));

    ValueTask<ReadOnlyMemory<byte>> ILinkTransport.CallAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, CancellationToken cancellationToken) =>
        _linkRoutes.To(cluster, group).CallAsync(request, cancellationToken);

    IAsyncEnumerable<ReadOnlyMemory<byte>> ILinkTransport.StreamAsync(
        ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, Func<long, bool> admits,
        CancellationToken cancellationToken) =>
        _linkRoutes.To(cluster, group).StreamAsync(request, admits, cancellationToken);

    Task<NodeListing?> ILinkDirectory.ListAsync(
        ClusterAddress cluster, string group, CancellationToken cancellationToken) =>
        _linkRoutes.To(cluster, group).ListAsync(cancellationToken);

    private async Task CloseAsync()
    {
        _health.IsServing = false;
        await _faultWatch.DisposeAsync().ConfigureAwait(false);
        await _dashboard.DisposeAsync().ConfigureAwait(false);
        _requests.Dispose();
        _reporter.Files?.Dispose();
        _linkRoutes.Dispose();
        _peerChannels.Dispose();

        // Peers and clients share the grace period.
        long start = Stopwatch.GetTimestamp();
        await _links.FlushAsync(_options.StopGrace / 2).ConfigureAwait(false);
        await _links.DisposeAsync().ConfigureAwait(false);
        if (_certificateMonitor is not null)
        {
            await _certificateMonitor.DisposeAsync().ConfigureAwait(false);
        }

        if (_listener is not null)
        {
            TimeSpan left = _options.StopGrace - Stopwatch.GetElapsedTime(start);
            await _listener.StopAsync(left > TimeSpan.Zero ? left : TimeSpan.Zero).ConfigureAwait(false);
            await _listener.DisposeAsync().ConfigureAwait(false);
        }

        _forwarder.Peers.Dispose();
        await (_gate?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        _loggers.Dispose();
    }

    internal Task WhenConnectedTo(NodeId peer) => LinkTo(peer).WhenUp;

    internal PeerLink LinkTo(NodeId peer) => _links.Find(peer)!;

    internal void Serve(IServedHost host, CancellationToken faulted)
    {
        // The catalog may place the log on other nodes. The writer warns if it cannot reach one.
        if (_options.Access.AuditLog is { } log && host.FindLog(log) is null
            && _reporter.Host?.Router.MayRoute(log) != true)
        {
            _logger.AuditLogMissing(log);
        }

        _host = host;
        _keyValue.Host = host;
        _memory.FindStore = group => host.FindStore(group)?.Inner;
        _membership.Host = host;
        _health.IsServing = true;
        _faultWatch = faulted.UnsafeRegister(static health => ((HealthState)health!).IsServing = false, _health);
    }

    private static DirectoryJudge JudgeOf(DataDirectory directory)
    {
        ArgumentNullException.ThrowIfNull(directory);
        return new DirectoryJudge(new PeerHandshake(directory));
    }

    // A policy replaces the operator's certificate, and has been applied by now. A node must still be a member.
    private (string? Refusal, NodeId Node) AuthorizeChange(ServerCallContext context) =>
        _gate is null ? AuthorizeByCertificate(context) : (null, AuthorizeByCertificate(context).Node);

    // Plain text has no names: whoever reaches the port may write, and pose as a peer.
    private (string? Refusal, NodeId Node) AuthorizeByCertificate(ServerCallContext context) =>
        _options.UsesTls && !ForwardedCall.IsFromHost(context)
        ? OperatorCertificate.Authorize(
            context.GetHttpContext().Connection.ClientCertificate, _judge.Hello.Identity.ClusterId)
        : (null, NodeId.None);

    private void ValidateCertificate(TlsCredentials credentials)
    {
        if (_options.UsesTls)
        {
            NodeIdentity self = _judge.Hello.Identity;
            NodeId id = _waiting?.CertifiedId(credentials) ?? self.NodeId;
            OwnCertificate.ValidateNode(credentials, new(self.ClusterId, id), _time.GetUtcNow());
            _gate?.SetCertificate(credentials.Certificate);
        }
    }

    private Uri AdvertisedAddressOf(ClusterMember member) =>
        _options.AdvertisedAddresses.TryGetValue(member.NodeId, out Uri? other) ? other : member.Address;

    private PeerLink CreateLink(NodeId peer, Uri address) =>
        new(_peerSettings.ToDial(peer, address, _membership.Placement.Observe), _judge, _handler!, _logger);

    private PeerListenerSettings ListenerSettings(ITransportHandler handler) =>
        _peerSettings.ToListen(handler, _links, _logger);

    private void LogStart()
    {
        int self = _judge.Hello.Identity.NodeId.Value;
        _logger.Listening(self, Address!);
        _logger.ConnectionLimit(_connections.Budget.Clients, _connections.Budget.Source);
        if (_gate is null)
        {
            _logger.NoPolicy(Address!);
        }

        bool isLocal = IPAddress.IsLoopback(_options.Listen.Address)
            && _links.Addresses.All(Loopback.Contains);
        if (!_options.UsesTls && !isLocal)
        {
            _logger.PlaintextBeyondLoopback(self);
        }
    }
}
