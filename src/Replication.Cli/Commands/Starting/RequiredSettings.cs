using Replication.Cli.Settings;
using Replication.Hosting;

namespace Replication.Cli.Commands;

/// <summary>Names what nobody can guess, when it is missing.</summary>
internal static class RequiredSettings
{
    public static void Check(NodeSettings settings, bool needsNodeId = true)
    {
        Need(needsNodeId && settings.Host.NodeId.IsNone, "--node-id");
        Need(settings.Host.ClusterId == Guid.Empty, "--cluster-id");
        Need(settings.DataDirectory.Length == 0, "--data-directory");
    }

    /// <summary>Returns the members that a new data directory starts with.</summary>
    public static IReadOnlyList<ClusterMember> Members(NodeSettings settings, string neededBy)
    {
        if (settings.Members.Count == 0)
        {
            throw new NodeException(
                ExitCode.BadSetting, $"--member is missing: {neededBy} needs every member as ID=ADDRESS.");
        }

        int node = settings.Host.NodeId.Value;
        return settings.Members.ContainsKey(node)
            ? settings.Ranked(settings.Members.Values)
            : throw new NodeException(
                ExitCode.BadSetting, $"--member has no entry for node {node}, the node that --node-id names.");
    }

    public static void Need(bool missing, string option)
    {
        if (missing)
        {
            throw new NodeException(ExitCode.BadSetting, $"{option} is missing; see --help.");
        }
    }
}
