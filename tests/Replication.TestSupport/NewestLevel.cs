using Replication.Cluster.Levels;
using Replication.Hosting;

namespace Replication.TestSupport;

/// <summary>Tells tests without access to internals when an upgrade has finished.</summary>
public static class NewestLevel
{
    /// <summary>Waits until each node has the newest level, and its built-in stores and logs the newest format.
    /// </summary>
    public static Task WaitAsync(IEnumerable<ReplicaHost> hosts) =>
        Wait.UntilAsync(() => !hosts.SelectMany(Behind).Any(), () => string.Join('\n', hosts.SelectMany(Behind)));

    private static IEnumerable<string> Behind(ReplicaHost host)
    {
        if (host.Fault is { } fault)
        {
            throw new InvalidOperationException($"Node {host.NodeId} has stopped.", fault);
        }

        if (host.Placement.View.Placement.Level is var level && level != FormatLevels.Newest)
        {
            yield return $"Node {host.NodeId} has level {level}, and waits for "
                + $"[{string.Join(", ", host.Record.WaitingFor)}].";
        }

        int newest = FormatLevels.GroupFormatOf(FormatLevels.Newest);
        foreach (string name in host.Groups)
        {
            if (host.FindGroup(name) is { IsUserCode: false, Gate: { } gate } && gate.Format != newest)
            {
                yield return $"Group {name} of node {host.NodeId} has format {gate.Format}.";
            }
        }
    }
}
