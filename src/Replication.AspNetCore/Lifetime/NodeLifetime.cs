using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Storage.Migration;

namespace Replication.Lifetime;

/// <summary>Adds founding, conversion and fault handling to a host's lifetime. A node that must wait for a bootstrap
/// does so in the background, so that the application can answer health probes.</summary>
internal sealed class NodeLifetime(
    IServiceProvider services, ReplicationNode node, IOptions<ReplicationNodeOptions> options,
    IHostApplicationLifetime application, ILoggerFactory loggers)
    : ReplicaHostLifetime(services)
{
    private readonly ReplicationNodeOptions _options = options.Value;
    private readonly ILogger _logger = loggers.CreateLogger("Replication.Node");
    private readonly CancellationTokenSource _stopping = new();
    private Task _waiting = Task.CompletedTask;

    public override Task StoppingAsync(CancellationToken cancellationToken)
    {
        node.BeginStop();
        return Task.CompletedTask;
    }

    protected override async Task StartNodeAsync(CancellationToken cancellationToken)
    {
        _options.IgnoredKeys.ForEach(_logger.ToolSettingIgnored);
        try
        {
            if (OpenDirectory() is not { } founding)
            {
                bool converts = DirectoryConversion.ListPending(Services.GetRequiredService<IFileSystem>()).Any();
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

    protected override void OnStarted(ReplicaHost host, ITransport transport)
    {
        base.OnStarted(host, transport);
        node.SetStarted(host, (GrpcTransport)transport);

        // Stopping the application runs its callbacks, which must not block the thread that found the fault.
        host.Faulted.Register(() => ThreadPool.QueueUserWorkItem(_ => Fail(host.Fault!)));
    }

    protected override async Task CloseAsync()
    {
        node.BeginStop();
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _waiting.ConfigureAwait(false);
        _stopping.Dispose();
        await node.Producers.StopAsync().ConfigureAwait(false);
        node.Route?.Dispose();
        await base.CloseAsync().ConfigureAwait(false);
    }

    private FoundingDirectory? OpenDirectory()
    {
        IFileSystem files = Services.GetRequiredService<IFileSystem>();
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
}
