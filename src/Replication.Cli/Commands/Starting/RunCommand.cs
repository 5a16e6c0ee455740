using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;
using Replication.Cli.Http;
using Replication.Cli.Runtime;
using Replication.Cli.Settings;
using Replication.Etcd;
using Replication.Faster;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Runs the node until it is asked to stop or a disk error stops it.</summary>
internal static partial class RunCommand
{
    /// <summary>How long a stop may take, from the signal to the end of the process.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(10);

    public static async Task<ExitCode> ExecuteAsync(NodeSettings settings)
    {
        // The AWS SDK reads response bodies synchronously, which would deadlock the thread that waits for sockets.
        if (settings.Host.Backup.To?.StartsWith("s3://", StringComparison.OrdinalIgnoreCase) != true)
        {
            ThreadSettings.Apply();
        }

        // The default writer splits a line every 256 characters, so with 2>&1 an event could land inside a log line.
        Console.SetError(
            new StreamWriter(Console.OpenStandardError(), Console.Error.Encoding, 16 << 10) { AutoFlush = true });
        OwnIdentity.Resolve(settings);
        RequiredSettings.Check(settings, needsNodeId: !OwnIdentity.MayBeUnlisted(settings));
        AccessSettings.RequireAuditLog(settings);
        settings.Etcd.Validate(settings);
        using ReloadSignal reload = new();
        settings.Network.CertificateFiles = Tls.FilesOf(settings);
        if (settings.ExitWithInput)
        {
            InputWatch.Start();
        }

        HeapLimit.Apply(settings.Host.MemoryLimitBytes);
        BackgroundCollections.Start();
        using StopSignals signals = new();
        using ILoggerFactory loggers = CreateLoggers(settings.LogLevel);
        ILogger logger = loggers.CreateLogger("Replication");
        if (settings.Host.MemoryLimitBytes is > 0 and < HeapLimit.MinProcessBytes)
        {
            LogSmallLimit(logger, settings.Host.MemoryLimitBytes, HeapLimit.MinProcessBytes);
        }

        await using OperationsServer operations = await OperationsServer.StartAsync(settings, loggers);
        settings.Etcd.Metrics = operations.ServeMetricsAsync;
        ReportLine.Http(operations.Address);
        if (settings.WaitForBootstrap && !await BootstrapWait.RunAsync(settings, loggers, signals))
        {
            return ExitCode.Stopped;
        }

        ReplicaHost host;
        EtcdServer? etcd;
        try
        {
            (host, etcd) = await StartAsync(settings, loggers, reload, operations, signals.Requested);
        }
        catch (OperationCanceledException) when (signals.Requested.IsCancellationRequested)
        {
            return ExitCode.Stopped;
        }

        CollectorLog.Write(logger);
        return await RunAsync(host, etcd, settings, signals, logger);
    }

    public static ILoggerFactory CreateLoggers(LogLevel level) =>
        LoggerFactory.Create(logging => logging
            .SetMinimumLevel(level)

            // At Information ASP.NET Core logs each probe, and each call that the connection limit rejects.
            .AddFilter("Microsoft", level == LogLevel.Information ? LogLevel.Warning : level)

            // The tool reports an address that is in use itself, in one line.
            .AddFilter("Microsoft.Extensions.Hosting", LogLevel.None)
            .AddSimpleConsole(console => (console.SingleLine, console.UseUtcTimestamp, console.TimestampFormat) =
                (true, true, "yyyy-MM-ddTHH:mm:ss.fffZ "))
            .AddConsole(console =>
            {
                console.LogToStandardErrorThreshold = LogLevel.Trace;

                // A log reader that stalls must not stall the node. The logger reports how many lines it dropped.
                console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
            }));

    private static async Task<(ReplicaHost, EtcdServer?)> StartAsync(
        NodeSettings settings, ILoggerFactory loggers, ReloadSignal reload, OperationsServer operations,
        CancellationToken stop)
    {
        string path = Path.GetFullPath(settings.DataDirectory);
        if (!Directory.Exists(path))
        {
            throw new NodeException(ExitCode.BadDirectory, $"--data-directory {path} does not exist: it was never "
                + $"initialized. Check the path; for a new cluster: {Tool.Name} init. To join an existing one, add "
                + "--wait-for-bootstrap true and --listen, then run 'replication node add' or 'node replace'.");
        }

        settings.Host.DirectLogWrites = settings.DirectLogWrites ?? (settings.Hosted.Count == 1);
        (ReplicaHost host, GrpcTransport transport) = await StartHostAsync(settings, path, loggers, directory =>
        {
            settings.Network.Listen = settings.Listen ?? ListenAddress.Of(directory, settings.Host.NodeId);
            GrpcTransport created = Tls.Create(() => new GrpcTransport(settings.Network, directory, loggers));
            reload.Reload = created.ReloadAsync;
            return created;
        }, stop);
        operations.Attach(host, transport);
        EtcdServer? etcd = await settings.Etcd.StartAsync(host, settings.Stores);
        ReportLine.Ready(settings.Host.NodeId.Value, transport.Address!);
        ReportLine.Etcd(etcd?.Address);
        return (host, etcd);
    }

    /// <summary>Starts a node as an application does. The caller disposes the host, which owns the other parts.
    /// </summary>
    public static async Task<(ReplicaHost, GrpcTransport)> StartHostAsync(
        NodeSettings settings, string path, ILoggerFactory loggers, Func<DataDirectory, GrpcTransport> connect,
        CancellationToken stop)
    {
        GrpcTransport? transport = null;
        ReplicationBuilder node = ReplicationServices
            .AddHost(new ServiceCollection().AddSingleton(loggers), Tool.Name, _ => settings.Host)
            .UseFaster(path).UseGrpcTransport((_, directory) => transport = connect(directory));
        settings.Stores.ToList().ForEach(store => node.AddKeyValueStore(store));
        settings.Logs.ToList().ForEach(log => node.AddReplicatedLog(log));
        try
        {
            ServiceProvider services = node.Services.BuildServiceProvider();
            return (await ReplicationServices.StartHostAsync(services, started: null, stop), transport!);
        }
        catch (IOException e) when (transport is not null)
        {
            IPEndPoint listen = settings.Network.Listen;
            throw new NodeException(ExitCode.BadAddress, $"Cannot listen on {listen}: {e.Message}", e);
        }
    }

    private static async Task<ExitCode> RunAsync(
        ReplicaHost host, EtcdServer? etcd, NodeSettings settings, StopSignals signals, ILogger logger)
    {
        using CancellationTokenSource ended =
            CancellationTokenSource.CreateLinkedTokenSource(signals.Requested, host.Faulted);
        await UntilAsync(ended.Token);
        if (host.Fault is { } fault)
        {
            LogFault(logger, fault);
        }
        else
        {
            ReportLine.Stopping(settings.Host.NodeId.Value, signals.Name);
        }

        try
        {
            await StopAsync(host, etcd).WaitAsync(StopTimeout - TimeSpan.FromMilliseconds(500));
        }
        catch (Exception) when (host.Fault is not null)
        {
            // A failing disk can also delay or fail the stop. The operator needs the first fault, reported below.
        }
        catch (TimeoutException)
        {
            throw new NodeException(ExitCode.StopTimedOut,
                $"The node did not stop within {StopTimeout.TotalSeconds} s after {signals.Name}.");
        }

        if (host.Fault is { } late)
        {
            (ExitCode code, string message) = Tool.Explain(late);
            bool isNamed = code is ExitCode.Corrupted or ExitCode.BadDirectory;
            throw new NodeException(isNamed ? code : ExitCode.StorageFailed, message, late);
        }

        ReportLine.Stopped(settings.Host.NodeId.Value);
        return ExitCode.Stopped;
    }

    private static async Task StopAsync(ReplicaHost host, EtcdServer? etcd)
    {
        await (etcd?.DisposeAsync().AsTask() ?? Task.CompletedTask);
        await host.DisposeAsync();
    }

    public static async Task UntilAsync(CancellationToken token)
    {
        TaskCompletionSource fired = new(TaskCreationOptions.RunContinuationsAsynchronously);
        using (token.UnsafeRegister(static f => ((TaskCompletionSource)f!).TrySetResult(), fired))
        {
            await fired.Task;
        }
    }

    [LoggerMessage(1, LogLevel.Critical, "The node is stopping after a fatal error.")]
    private static partial void LogFault(ILogger logger, Exception error);

    [LoggerMessage(3620, LogLevel.Warning, "The memory limit is {LimitBytes} bytes. Caches and buffers follow it, but "
        + "with the runtime the process may use up to {ProcessBytes} bytes.")]
    private static partial void LogSmallLimit(ILogger logger, long limitBytes, long processBytes);
}
