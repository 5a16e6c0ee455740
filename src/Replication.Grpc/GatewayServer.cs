using System.Net;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Access;
using Replication.Grpc.Authorization;
using Replication.Grpc.Dashboard;
using Replication.Grpc.Gateways;
using Replication.Grpc.Health;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Grpc.Surveys;

namespace Replication.Grpc;

/// <summary>Serves an <see cref="IGatewayReader"/> as a read-only store, with a node's API, TLS and authentication.
/// </summary>
internal sealed class GatewayServer : IAsyncDisposable
{
    private readonly GrpcTransportOptions _options;
    private readonly string _store;
    private readonly QueuedLoggerFactory _loggers;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly CertificateSource _certificates;
    private readonly AccessGate? _gate;
    private readonly HealthState _health = new() { IsServing = true };
    private readonly DashboardSlot _dashboard = new();
    private readonly RequestCounter _requests;
    private CertificateMonitor? _monitor;
    private StartupFiles? _files;
    private GrpcListener? _listener;
    private bool _isDisposed;

    /// <summary>Loads the certificates and the policy.</summary>
    /// <param name="options">The settings. Those for peers are ignored, and the certificate needs no node name.</param>
    /// <param name="store">The store name that clients and the policy use.</param>
    /// <param name="loggers">Receives logs and audit events.</param>
    /// <param name="time">The clock; the system's by default.</param>
    /// <exception cref="ArgumentException">A setting, a certificate or the policy is invalid.</exception>
    public GatewayServer(
        GrpcTransportOptions options, string store, ILoggerFactory? loggers = null, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentException.ThrowIfNullOrEmpty(store);
        GrpcTransportOptionsValidation.ValidateSettings(options);
        if (options.Access.AuditLog is { } log)
        {
            throw new ArgumentException(
                $"Access.AuditLog is '{log}', but a gateway hosts no logs. Attach a remote log to its audit trail.");
        }

        (_options, _store, _time) = (options, store, time ?? TimeProvider.System);
        _requests = RequestCounter.OfGateway(_time);
        _loggers = new QueuedLoggerFactory(loggers ?? NullLoggerFactory.Instance);
        _logger = _loggers.CreateLogger("Replication.Grpc");
        TlsCredentials configured = new(options.Certificate, options.IntermediateCertificates, options.Authorities);
        _certificates = new CertificateSource(configured, options.CertificateFiles, ValidateCertificate, _logger);
        if (options.Access.HasPolicy)
        {
            _gate = new AccessGate(options.Access, "gateway", new(() => [store], new(_ => null)), _loggers, _time);
            _gate.SetCertificate(_certificates.Current.Certificate);
        }
    }

    /// <summary>Gets the current policy and the audit trail, for the reader; null if there is no policy.</summary>
    public AccessController? Access => _gate?.Access;

    /// <summary>Gets the bound address; null before the start.</summary>
    public Uri? Address => _listener?.Address;

    internal bool IsReady => _listener is not null && _health.IsServing;

    internal IEnumerable<string> Routes => _listener!.Routes;

    /// <summary>Authenticates a request for metrics, and tells whether its caller may see every group.</summary>
    internal async Task<bool> MayScrapeAsync(HttpContext http)
    {
        Viewer viewer = await Viewer.AdmitAsync(http, _gate, _options.UsesTls ? _certificates.Current : null, _time)
            .ConfigureAwait(false);
        return viewer.Sees(_store);
    }

    /// <summary>Starts listening. Call it once. The reader is not disposed with the server.</summary>
    /// <exception cref="IOException">The endpoint is in use, or not one of this machine.</exception>
    public async Task StartAsync(IGatewayReader reader, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(reader);
        if (_listener is not null || _isDisposed)
        {
            throw new InvalidOperationException("The gateway was already started or disposed. Create a new one.");
        }

        GatewayApi api = new(_store, reader);
        ServiceTable services = new ServiceTable { LackReason = GatewayApi.LackReason }
            .Add(new HealthService(_health, () => Task.FromResult(true), _time))
            .Add(new GatewayKeyValueService(api, _time, _logger))
            .Add(new GatewayMembershipService(api))
            .Add(new GatewayHistoryService())
            .Add(new GatewayLeaseService())
            .Add(new GatewayIndexService())
            .Add(new GatewayExplainService(api));
        TlsSettings tls = new(() => _certificates.Current, _time, _logger);
        _listener = new GrpcListener(
            _options.Listen, services, _options.UsesTls ? tls.Server(_options.RequireClientCertificate == true) : null,
            _loggers, _options.StopGrace,
            limiter: new(open => ConnectionBudget.OfProcess(_options.MaxClientConnections, open), _time, _logger),
            gate: _gate, time: _time);
        await _listener.StartAsync(cancellationToken).ConfigureAwait(false);
        _files = new(new(MetricNames.Meter), _certificates, _gate, keyProblem: () => null);
        _monitor = _options.UsesTls ? new CertificateMonitor(_certificates, _time, _logger) : null;
        if (_gate is null)
        {
            _logger.NoPolicy(_listener.Address);
        }

        if (!_options.UsesTls && !IPAddress.IsLoopback(_options.Listen.Address))
        {
            _logger.PlaintextGateway(_listener.Address);
        }
    }

    /// <inheritdoc cref="GrpcTransport.ReloadAsync"/>
    public async Task<bool> ReloadAsync() =>
        await _certificates.ReloadAsync(CancellationToken.None).ConfigureAwait(false)
        & (_gate is null || await _gate.ReloadAsync().ConfigureAwait(false));

    /// <summary>Closes all connections, after <see cref="GrpcTransportOptions.StopGrace"/> at the latest.</summary>
    public async ValueTask DisposeAsync()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true))
        {
            _health.IsServing = false;
            await _dashboard.DisposeAsync().ConfigureAwait(false);
            _requests.Dispose();
            _files?.Dispose();
            await (_monitor?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
            await (_listener?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
            await (_gate?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
            _loggers.Dispose();
        }
    }

    /// <summary>Starts recording events, if it has not. Call it after the start. Returns null after the stop.</summary>
    internal DashboardFeed? OpenDashboard() => _dashboard.Open(() => new(
        new GatewayDashboard(_store, Address!, _requests,
            http => Viewer.AdmitAsync(http, _gate, _options.UsesTls ? _certificates.Current : null, _time)),
        _time, _logger));

    private void ValidateCertificate(TlsCredentials credentials)
    {
        if (_options.UsesTls)
        {
            OwnCertificate.ValidateGateway(credentials, _time.GetUtcNow());
            _gate?.SetCertificate(credentials.Certificate);
        }
    }
}
