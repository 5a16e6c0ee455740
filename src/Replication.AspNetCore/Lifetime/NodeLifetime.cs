using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Errors;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Migration;

namespace Replication.Lifetime;

/// <summary>Starts the node before the other hosted services and stops it after them. A node that must wait for a
/// bootstrap does so in the background, so that the application can answer health probes.</summary>
internal sealed class NodeLifetime(
    IServiceProvider services, ReplicationNode node, IOptions<ReplicationNodeOptions> options,
    IHostApplicationLifetime application, ILoggerFactory loggers)
    : IHostedLifecycleService, IAsyncDisposable
{
    private readonly ReplicationNodeOptions _options = options.Value;
    private readonly ILogger _logger = loggers.CreateLogger("Replication.Node");
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private Task _waiting = Task.CompletedTask;
    private Task? _started;
    private Task? _stopped;
    private ReplicaHost? _host;

    // Settings in a store make the first call, before the host does.
    public Task StartingAsync(CancellationToken cancellationToken) => _started ??= StartNodeAsync(cancellationToken);

    private async Task StartNodeAsync(CancellationToken cancellationToken)
    {
        _options.IgnoredKeys.ForEach(_logger.ToolSettingIgnored);
        try
        {
            if (OpenDirectory() is not { } founding)
            {
                bool converts = DirectoryConversion.ListPending(services.GetRequiredService<IFileSystem>()).Any();
                await (converts ? StartWithConversionAsync() : StartHostAsync(cancellationToken)).ConfigureAwait(false);
                return;
            }

            TaskCompletionSource listening = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting = StartAfterBootstrapAsync(founding, listening);
            await listening.Task.ConfigureAwait(false);
        }
        catch (DataDirectoryException e)
        {
            throw new DataDirectoryException($"Cannot use DataDirectory '{_options.DataDirectory}'. {e.Message}", e);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        node.BeginStop();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            return new ValueTask(_stopped ??= Task.Run(CloseAsync));
        }
    }

    private FoundingDirectory? OpenDirectory()
    {
        IFileSystem files = services.GetRequiredService<IFileSystem>();
        _options.Host.NodeId = FoundingDirectory.NodeIdOf(files, _options.Host.NodeId);
        NodeIdentity identity = new(_options.Host.ClusterId, _options.Host.NodeId, Guid.NewGuid());
        if (_options.IsStandalone)
        {
            StandaloneNode.EnsureInitialized(files);
            _logger.RunningStandalone(_options.IsInMemory ? "memory" : _options.DataDirectory);
            return null;
        }

        if (_options.Join && !DataDirectory.IsInitialized(files))
        {
            DataDirectory.InitializeToJoin(
                files, identity.ClusterId, identity.NodeId, [.. _options.Members], identity.DirectoryId);
            _logger.WaitingToJoin(_options.NodeId);
        }
        else if (_options.Join)
        {
            _logger.JoinStillSet(_options.NodeId);
        }

        return FoundingDirectory.Open(files, identity, [.. _options.Members]);
    }

    private async Task StartAfterBootstrapAsync(FoundingDirectory directory, TaskCompletionSource listening)
    {
        try
        {
            using (directory)
            {
                ClusterLevel allowed = HostLevel.Allowed(_options.Host);
                await GrpcTransport.WaitForBootstrapAsync(
                    _options.Transport, directory, allowed, loggers, TimeProvider.System, OnListening, _stopping.Token)
                    .ConfigureAwait(false);
                _options.Host.NodeId = directory.Identity.NodeId;
            }

            await StartHostAsync(_stopping.Token).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (!listening.TrySetException(e) && !_stopping.IsCancellationRequested)
            {
                Fail(e);
            }
        }

        void OnListening()
        {
            (Guid cluster, string path) = (_options.Host.ClusterId, _options.DataDirectory);
            if (directory.Founder is { } self)
            {
                _logger.WaitingForBootstrap(_options.NodeId, cluster, path, self.Address);
            }
            else
            {
                _logger.WaitingToBeAdded(cluster, path, _options.Transport.Listen.Port);
            }

            listening.SetResult();
        }
    }

    // A long conversion continues in the background, so that the application can answer health probes. Stopping does
    // not cancel it, or an application that cannot start without its node would never get through it.
    private async Task StartWithConversionAsync()
    {
        Task start = StartHostAsync(CancellationToken.None);
        try
        {
            await start.WaitAsync(node.ConversionWait, CancellationToken.None).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            _waiting = FinishAsync();
        }

        async Task FinishAsync()
        {
            try
            {
                await start.ConfigureAwait(false);
            }
            catch (Exception e)
            {
                Fail(e);
            }
        }
    }

    private async Task StartHostAsync(CancellationToken cancellationToken)
    {
        ReplicaHostDefinition definition = ReplicationServices.Define(services, _options.Host);
        GrpcTransport transport = (GrpcTransport)definition.Transport;
        _host = await ReplicaHost.StartAsync(definition, cancellationToken).ConfigureAwait(false);
        node.SetStarted(_host, transport);
        transport.Serve(_host);

        // Stopping the application runs its callbacks, which must not block the thread that found the fault.
        _host.Faulted.Register(() => ThreadPool.QueueUserWorkItem(_ => Fail(_host.Fault!)));
    }

    private void Fail(Exception error)
    {
        node.SetFailed(error);
        _logger.NodeFailed(error);
        if (_options.StopApplicationOnFault)
        {
            Environment.ExitCode = 1;
            application.StopApplication();
        }
    }

    private async Task CloseAsync()
    {
        node.BeginStop();
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _waiting.ConfigureAwait(false);
        _stopping.Dispose();
        await node.Producers.StopAsync().ConfigureAwait(false);
        node.Route?.Dispose();
        if (_host is not null)
        {
            await _host.DisposeAsync().ConfigureAwait(false);
        }
    }
}
