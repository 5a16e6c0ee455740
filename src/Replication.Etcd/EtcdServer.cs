using System.Diagnostics.Metrics;
using System.Net;
using Replication.Cluster.Levels;
using Replication.Diagnostics;
using Replication.Etcd.Authentication;
using Replication.Etcd.Calls;
using Replication.Etcd.Members;
using Replication.Etcd.Serving;
using Replication.Grpc;
using Replication.Grpc.Surveys;
using Replication.Hosting;
using Replication.Kv.EtcdMode.Shell;
using Replication.Storage.Engine;

namespace Replication.Etcd;

/// <summary>Serves one store of a node to etcd v3 clients, over gRPC and etcd's JSON gateway on one port.</summary>
/// <remarks>Thread-safe. Dispose it before its host.</remarks>
public sealed class EtcdServer : IAsyncDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly EtcdStore _store;
    private readonly NodeReporter _reporter;
    private readonly PasswordFile? _passwords;
    private readonly TokenExpiry _expiry;
    private readonly LeaderMonitor _leader;
    private readonly MemberDirectory _members;
    private readonly Meter _meter;
    private readonly EtcdListener _listener;
    private readonly Lazy<Task> _closed;
    private Task _upkeep = Task.CompletedTask;
    private string? _modeProblem;

    private EtcdServer(ReplicaHost host, GrpcTransport transport, EtcdServerOptions options)
    {
        PortResources shared = transport.Resources;
        _store = new(host.KeyValueStore(options.Store), shared.Time, shared.Loggers.CreateLogger("Replication.Etcd"));
        _passwords = options.PasswordFile is { } path ? new(path, _store.Logger) : null;
        _expiry = new(
            shared.Time, options.TokenLifetime, () => _store.Replica.Head?.Has(Feature.ExpiringLogins) != false);
        _reporter = transport.Reporter;
        _leader = new(_store);
        _members = new(_store, transport, _stopping.Token);
        _meter = new(Instruments.OfNode(transport.Reporter.ClusterId, host.NodeId));
        EtcdAuthenticator authenticator = new(_store, shared.Gate, _passwords, _expiry);
        CallPipeline pipeline = new(_store, authenticator, _leader, _meter, _stopping.Token);
        EtcdRoutes routes = new(pipeline, _store, authenticator, _members, new(_store, host), _stopping.Token)
        {
            Metrics = options.Metrics,
        };
        _listener = new(options.Listen, shared, routes);
        _closed = new(CloseAsync);
    }

    /// <summary>Gets the bound address, with the real port if 0 was asked for.</summary>
    public Uri Address => _listener.Address;

    /// <summary>Starts listening, without waiting for a leader. As soon as the store can be written, the server turns
    /// on its etcd mode, which cannot be undone.</summary>
    /// <param name="host">A running host whose transport is a <see cref="GrpcTransport"/>.</param>
    /// <param name="options">The settings.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    /// <returns>The running server.</returns>
    /// <exception cref="ArgumentException">A setting or the password file is invalid.</exception>
    /// <exception cref="IOException">The endpoint is in use, or not one of this machine.</exception>
    public static async Task<EtcdServer> StartAsync(
        ReplicaHost host, EtcdServerOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(host);
        ArgumentNullException.ThrowIfNull(options);
        GrpcTransport transport = host.Network as GrpcTransport
            ?? throw new ArgumentException("The etcd API needs a host with a GrpcTransport.", nameof(host));
        if (FindProblem(options, transport.Resources.Options) is { } problem)
        {
            throw new ArgumentException(problem, nameof(options));
        }

        if (host.Placement.IsPlacedName(options.Store))
        {
            throw new ArgumentException(EtcdServing.ExplainPlaced(options.Store), nameof(options));
        }

        EtcdServer server = new(host, transport, options);
        try
        {
            await server._listener.StartAsync(cancellationToken).ConfigureAwait(false);
            server.Begin(options);
            return server;
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Ends streams so that clients resume elsewhere, and gives other calls
    /// <see cref="GrpcTransportOptions.StopGrace"/> to finish.</summary>
    /// <returns>Completes when the port is free.</returns>
    public ValueTask DisposeAsync() => new(_closed.Value);

    private static string? FindProblem(EtcdServerOptions options, GrpcTransportOptions node) => options switch
    {
        { Listen: null } or { Store: null } => "The etcd API needs a listen address and a store.",
        _ when !node.UsesTls && !node.AllowPlaintextBeyondLoopback && !IPAddress.IsLoopback(options.Listen.Address) =>
            $"{options.Listen} is not a loopback address. Give the node a certificate, or set "
            + "AllowPlaintextBeyondLoopback to allow unencrypted access.",
        { PasswordFile: not null } when !node.Access.HasPolicy =>
            "A password file has no effect without an access policy. Set PolicyFile (--policy).",
        { TokenLifetime: not null, PasswordFile: null } =>
            "A token lifetime has no effect without a password file. Set PasswordFile (--etcd-passwords).",
        { TokenLifetime: { TotalSeconds: < 1 } or { TotalDays: > 365 } } =>
            $"The token lifetime is {options.TokenLifetime}; it must be from 1 second to 365 days.",
        { AdvertisedAddress: { } url and not { IsAbsoluteUri: true, Scheme: "http" or "https" } } =>
            $"The advertised address '{url}' must start with http:// or https://.",
        _ => null,
    };

    private void Begin(EtcdServerOptions options)
    {
        _members.Advertise(options.AdvertisedAddress, Address);
        _store.Logger.EtcdListening(_store.Store.Name, Address);
        _upkeep = Task.WhenAll(
            RepeatAsync(EnableModeAsync, CheckInterval),
            RepeatAsync(() => Task.Run(_leader.Check), LeaderMonitor.Interval),
            RepeatAsync(_members.CompleteAsync, TimeSpan.FromSeconds(10)),
            RepeatAsync(() => Task.Run(_expiry.ForgetExpired), TimeSpan.FromMinutes(1)),
            _passwords is null ? Task.CompletedTask : RepeatAsync(() => Task.Run(ReloadPasswords), new(0, 0, 1)));
    }

    private void ReloadPasswords()
    {
        _passwords!.Reload();
        _reporter.Files?.PasswordProblems[this] = _passwords.Problem;
    }

    // A standby takes its source's mode, so the need may only arise with a promotion.
    private async Task EnableModeAsync()
    {
        if (_store.Replica.Head is { IsEtcd: true } or { IsPrimary: false }
            || _store.Replica.Group is { IsWitness: true } or { Status.Raft.Leader.IsNone: true })
        {
            return;
        }

        try
        {
            await _store.Store.Etcd.EnableAsync(_stopping.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is ReplicationException or NotSupportedException)
        {
            if (e.Message != _modeProblem)
            {
                _modeProblem = e.Message;
                _store.Logger.EtcdModePending(_store.Store.Name, e.Message);
            }

            await Task.Delay(TimeSpan.FromSeconds(1), _store.Time, _stopping.Token).ConfigureAwait(false);
        }
    }

    private async Task RepeatAsync(Func<Task> work, TimeSpan interval)
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                await work().ConfigureAwait(false);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                // The server or its host is stopping.
            }
            catch (Exception e)
            {
                _store.Logger.EtcdOperationFailed("A background task", e);
            }

            await Task.Delay(interval, _store.Time, _stopping.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task CloseAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _listener.DisposeAsync().ConfigureAwait(false);
        await _upkeep.ConfigureAwait(false);
        await _members.StopAsync().ConfigureAwait(false);
        _reporter.Files?.PasswordProblems.TryRemove(this, out _);
        _meter.Dispose();
        _stopping.Dispose();
    }
}
