using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>The explicit, one-time act that makes a directory a node's.</summary>
internal static class InitCommand
{
    public static ExitCode Execute(NodeSettings settings)
    {
        RequiredSettings.Check(settings);
        IReadOnlyList<ClusterMember> members = RequiredSettings.Members(settings, "init");
        Guid directory = Guid.NewGuid();
        string path = Path.GetFullPath(settings.DataDirectory);
        PhysicalFileSystem files = new(path);
        if (settings.Join)
        {
            DataDirectory.InitializeToJoin(files, settings.Host.ClusterId, settings.Host.NodeId, members, directory);
        }
        else
        {
            DataDirectory.Initialize(files, settings.Host.ClusterId, settings.Host.NodeId, members, directory);
        }

        ReportLine.Initialized(settings.Host.NodeId.Value, settings.Host.ClusterId, directory, path);
        return ExitCode.Stopped;
    }
}
