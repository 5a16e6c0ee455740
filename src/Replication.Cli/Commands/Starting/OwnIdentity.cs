using System.Net;
using Replication.Cli.Settings;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Founding;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Cli.Commands;

/// <summary>Completes the node id and the listen address of <c>run</c> from the host name and the data directory.
/// </summary>
internal static class OwnIdentity
{
    /// <summary>Afterwards only an empty node that waits to be added can lack an id.</summary>
    public static void Resolve(NodeSettings settings)
    {
        ReplicaHostOptions host = settings.Host;
        if (host.NodeId.IsNone)
        {
            ClusterMember? self = SharedSettings.FindSelf(settings.Members.Values, Dns.GetHostName(), settings.Listen);
            host.NodeId = self?.NodeId ?? default;
            settings.Listen = self is null
                ? SharedSettings.ListenAddress(settings.Members.Values, settings.Listen) ?? settings.Listen
                : SharedSettings.ListenAddress(settings.Listen, self.Address);
        }

        if ((settings.WaitForBootstrap || !host.NodeId.IsNone) && Directory.Exists(settings.DataDirectory))
        {
            PhysicalFileSystem files = new(settings.DataDirectory);
            if (DataDirectory.IsInitialized(files)
                && settings.Members.GetValueOrDefault(IdentityFile.Read(files).ConfiguredId.Value) is { } configured
                && configured.NodeId == host.NodeId)
            {
                // An enrolled node listens where it waited, whatever name the cluster reaches it by.
                settings.Listen ??= ListenAddress.Of(configured.Address);
            }

            host.NodeId = FoundingDirectory.NodeIdOf(files, host.NodeId);
        }
    }

    /// <summary>Tells whether the node can wait without an id or a member entry of its own.</summary>
    public static bool MayBeUnlisted(NodeSettings settings) => settings is { WaitForBootstrap: true, Listen.Port: > 0 };
}
