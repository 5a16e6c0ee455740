using Microsoft.Extensions.Logging;
using Replication.Cli.Settings;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Grpc;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Keeps a node that has never run waiting until a bootstrap or an existing cluster starts it.</summary>
internal static partial class BootstrapWait
{
    /// <summary>Returns true when the node may start, and false if a signal ended the wait.</summary>
    public static async Task<bool> RunAsync(NodeSettings settings, ILoggerFactory loggers, StopSignals signals)
    {
        IReadOnlyList<ClusterMember> members = OwnIdentity.MayBeUnlisted(settings)
            ? settings.Ranked(settings.Members.Values)
            : RequiredSettings.Members(settings, "without --listen, --wait-for-bootstrap");
        if (ReplicaHostOptionsValidator.Check(settings.Host, needsNodeId: false) is [_, ..] failures)
        {
            // The host checks them too, but only after the cluster has been founded.
            throw new ArgumentException($"The host's settings are invalid: {string.Join(' ', failures)}");
        }

        NodeIdentity identity = new(settings.Host.ClusterId, settings.Host.NodeId, Guid.NewGuid());
        string path = Path.GetFullPath(settings.DataDirectory);
        using FoundingDirectory? directory = FoundingDirectory.Open(new PhysicalFileSystem(path), identity, members);
        if (directory is null)
        {
            return true;
        }

        int node = identity.NodeId.Value;
        settings.Network.Listen = settings.Listen ??= ListenAddress.Of(directory.Founder!.Address);
        try
        {
            ClusterLevel allowed = HostLevel.Allowed(settings.Host);
            await GrpcTransport.WaitForBootstrapAsync(
                settings.Network, directory, allowed, loggers, TimeProvider.System, OnListening, signals.Requested);
            settings.Host.NodeId = directory.Identity.NodeId;
            return true;
        }
        catch (OperationCanceledException) when (signals.Requested.IsCancellationRequested)
        {
            ReportLine.Stopping(node, signals.Name);
            ReportLine.Stopped(node);
            return false;
        }
        catch (ArgumentException e) when (Tls.IsCertificateError(e))
        {
            throw new NodeException(ExitCode.BadCertificate, e.Message, e);
        }
        catch (IOException e)
        {
            throw new NodeException(ExitCode.BadAddress, $"Cannot listen on {settings.Network.Listen}: {e.Message}", e);
        }

        void OnListening()
        {
            ILogger logger = loggers.CreateLogger("Replication");
            if (directory.Founder is null)
            {
                LogUnlisted(logger, identity.ClusterId, path, settings.Network.Listen.Port);
            }
            else
            {
                LogWaiting(logger, node, identity.ClusterId, path);
            }

            ReportLine.Waiting(node);
        }
    }

    [LoggerMessage(5500, LogLevel.Warning,
        "Node {Node} of cluster {Cluster} has no data in '{Directory}' and is waiting for bootstrap. For a new "
        + "cluster, start all members and run 'replication bootstrap' once. If the cluster exists, check the "
        + "directory, then run 'replication node replace ID ADDRESS' for a member that lost its data, or "
        + "'replication node add ADDRESS' for a new one.")]
    private static partial void LogWaiting(ILogger logger, int node, Guid cluster, string directory);

    [LoggerMessage(5683, LogLevel.Warning,
        "This node of cluster {Cluster} has no data in '{Directory}' and is not a founding member. It waits on port "
        + "{Port} for 'replication node add ADDRESS' or 'replication node replace ID ADDRESS'.")]
    private static partial void LogUnlisted(ILogger logger, Guid cluster, string directory, int port);
}
