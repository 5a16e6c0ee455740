using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Access;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Diagnostics;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Founding;
using Replication.Grpc.Linking;
using Replication.Grpc.Peers;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Invoking.Routing;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Transport;

namespace Replication.Grpc;

/// <summary>A node's network. One port carries the peer connections, over TCP or TLS, and the gRPC API for clients.
/// Thread-safe.</summary>
/// <remarks>The node opens two connections to each peer, so that log entries never delay votes and heartbeats. Clients
/// get the status Unavailable until <see cref="Serve(ReplicaHost)"/> is called.</remarks>
public sealed class GrpcTransport
    : ITransport, ILinkTransport, ILinkDirectory, IFallbackTransport, IPlacementPolicy, ILivenessServer,
    IRoutingTransport, IEnrollingTransport, IRedialingTransport, IPeerOutages, IBorrowingTransport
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
    private readonly PeerSettings _peerSettings;
    private readonly PeerLinks _links;
    private readonly LinkRoutes _linkRoutes;
    private ITransportHandler? _handler;
    private CertificateMonitor? _certificateMonitor;
    private GrpcListener? _listener;

    // One close for all who ask, so that the port is free for each of them when it ends.
    private readonly Lazy<Task> _closed;

    /// <summary>Creates the transport of the node that owns a data directory.</summary>
    /// <param name="options">The settings; checked here.</param>
    /// <param name="directory">The open data directory. The caller keeps ownership.</param>
    /// <param name="loggers">Receives the logs; null for none.</param>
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
        _peerSettings = new(options, judge, _tls, _time);
        _links = new PeerLinks(CreateLink, _logger);
        _linkRoutes = new LinkRoutes(options, _tls, _time, _logger);
        Services = new(options, identity, _certificates, _tls, _loggers, _logger, _time)
        {
            IsConnectedTo = IsConnectedTo,
        };
        SetMembers(members);
    }

    /// <summary>Gets the current policy and the audit trail; null if the node has no policy.</summary>
    public AccessController? Access => Services.Gate?.Access;

    internal NodeServices Services { get; }

    internal NodeReporter Reporter => Services.Reporter;

    IGroupAccess? IRoutingTransport.Peers => Reporter.Host is null ? null : Services.Forwarder.Peers;

    internal IEnumerable<string> Routes => _listener!.Routes;

    internal PortResources Resources =>
        new(_options, _tls, _connections, Services.Gate, _loggers, _time, Services.Memory);

    /// <summary>Gets the bound address, with the real port if 0 was requested; null before the start.</summary>
    public Uri? Address => _listener?.Address;

    /// <summary>Gets how many messages were dropped because a queue was full, the peer was not connected, or the peer
    /// is unknown.</summary>
    public long DroppedMessages => _links.Dropped;

    /// <summary>Gets whether the connections to a peer are open. It is false for an unknown node.</summary>
    public bool IsConnectedTo(NodeId peer) => _links.Find(peer) is { IsUp: true };

    /// <summary>Gets why the last attempt to connect to a peer failed; null if it succeeded.</summary>
    public string? LastFailureOf(NodeId peer) => _links.Find(peer)?.LastFailure;

    /// <inheritdoc/>
    /// <exception cref="IOException">The endpoint is in use, or not one of this machine.</exception>
    public async ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(handler);
        _handler = handler;
        if (_options.IsClosed)
        {
            return;
        }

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
            BootstrapService service = new(node, allowed, detector, transport.Services.AuthorizeChange);
            transport.Services.Errors.StartPhase = "empty: run 'replication bootstrap' for a new cluster, or else "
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
        string usualPhase = Services.Errors.StartPhase;
        (Services.Errors.StartPhase, Services.Health.IsServing) = (phase, true);
        await ListenAsync(new ServiceTable(), peers: null, cancellationToken).ConfigureAwait(false);

        // After a failure, disposing the transport closes the listener.
        await work().ConfigureAwait(false);
        await _listener!.StopAsync(TimeSpan.Zero).ConfigureAwait(false);
        await _listener.DisposeAsync().ConfigureAwait(false);
        await (_certificateMonitor?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        (_listener, _certificateMonitor) = (null, null);
        (Services.Errors.StartPhase, Services.Health.IsServing) = (usualPhase, false);
    }

    private async Task ListenAsync(ServiceTable services, ConnectionFilter? peers, CancellationToken cancellationToken)
    {
        Services.AddTo(services, _directory, _waiting);
        GrpcListener listener = new(
            _options.Listen,
            services,
            _options.UsesTls ? _tls.Server(_options.RequireClientCertificate == true) : null,
            _loggers,
            _options.StopGrace,
            filter: peers,
            limiter: _connections,
            gate: Services.Gate,
            forwarder: Services.Forwarder,
            memory: Services.Memory,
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
        & (Services.Gate is null || await Services.Gate.ReloadAsync().ConfigureAwait(false));

    /// <summary>Starts serving a host's groups to clients. The health service reports serving until the host
    /// faults.</summary>
    /// <param name="host">The running host that uses this transport.</param>
    public void Serve(ReplicaHost host)
    {
        ArgumentNullException.ThrowIfNull(host);
        (Reporter.Host, Services.Memory.Requests) = (host, host.RequestMemory);
        Services.Serve(new ServedReplicaHost(host, _time, _logger), host.Faulted);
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

        Services.Addresses.Set(members.Select(member => (member.NodeId, AdvertisedAddressOf(member))));
        Reporter.Members = [.. members];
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
        Access is not { } access || (peer == _judge.Hello.Identity.NodeId
            ? MemberPlacement.Allows(access.Policy, group, access.Region)
            : Services.Membership.Placement.Allows(access.Policy, group, peer));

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
        await Services.StopAsync().ConfigureAwait(false);
        _linkRoutes.Dispose();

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

        await Services.DisposeAsync().ConfigureAwait(false);
        _loggers.Dispose();
    }

    /// <summary>Creates a client for another cluster, with this node's certificate. The caller disposes it.</summary>
    internal ReplicationClient Connect(ClusterAddress cluster, TimeSpan callTimeout) =>
        _linkRoutes.CreateClient(cluster, callTimeout);

    internal Task WhenConnectedTo(NodeId peer) => LinkTo(peer).WhenUp;

    internal PeerLink LinkTo(NodeId peer) => _links.Find(peer)!;

    private static DirectoryJudge JudgeOf(DataDirectory directory)
    {
        ArgumentNullException.ThrowIfNull(directory);
        return new DirectoryJudge(new PeerHandshake(directory));
    }

    private void ValidateCertificate(TlsCredentials credentials)
    {
        if (_options.UsesTls)
        {
            NodeIdentity self = _judge.Hello.Identity;
            NodeId id = _waiting?.CertifiedId(credentials) ?? self.NodeId;
            OwnCertificate.ValidateNode(credentials, new(self.ClusterId, id), _time.GetUtcNow());
            Services?.Gate?.SetCertificate(credentials.Certificate);
        }
    }

    private Uri AdvertisedAddressOf(ClusterMember member) =>
        _options.AdvertisedAddresses.TryGetValue(member.NodeId, out Uri? other) ? other : member.Address;

    private PeerLink CreateLink(NodeId peer, Uri address) =>
        new(_peerSettings.ToDial(peer, address, Services.Membership.Placement.Observe), _judge, _handler!, _logger);

    private PeerListenerSettings ListenerSettings(ITransportHandler handler) =>
        _peerSettings.ToListen(handler, _links, _logger);

    private void LogStart()
    {
        int self = _judge.Hello.Identity.NodeId.Value;
        _logger.Listening(self, Address!);
        _logger.ConnectionLimit(_connections.Budget.Clients, _connections.Budget.Source);
        if (Services.Gate is null)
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
