using KvProcesses.Processes;

namespace Replication.ProcessTests.Support;

/// <summary>Starts nodes that join a running cluster, and changes its members as an operator does.</summary>
internal static class NewNode
{
    /// <summary>Initializes a node to join, and starts it; it has files of its own below the directory.</summary>
    public static async Task<NodeProcess> StartAsync(NodeCluster cluster, int node, string directory)
    {
        string name = Path.Combine(directory, $"joiner{node}-{Guid.NewGuid():N}");
        List<string> init = ["init", "--node-id", $"{node}", "--cluster-id", $"{cluster.ClusterId}",
            "--data-directory", name, "--join", "true",
            "--member", $"{node}=http://127.0.0.1:{FreePorts.Take(1)[0]}"];
        foreach ((int member, Uri address) in cluster.Addresses.Where(other => other.Key != node))
        {
            init.AddRange(["--member", $"{member}={address.GetLeftPart(UriPartial.Authority)}"]);
        }

        Assert.Equal(0, (await KvNodeProgram.RunAsync(init, Wait.Patience)).ExitCode);
        return await NodeProcess.StartAsync(new NodeLaunch
        {
            NodeId = node,
            ClusterId = cluster.ClusterId,
            DataDirectory = name,
            LogFile = $"{name}.log",
        });
    }

    /// <summary>Gives the command <c>members</c>.</summary>
    /// <param name="cluster">The cluster; its nodes that run are asked.</param>
    /// <param name="options">What is to change.</param>
    public static Task<ProgramResult> MembersAsync(NodeCluster cluster, params string[] options)
    {
        IEnumerable<string> running = cluster.Addresses.Where(node => cluster.IsRunning(node.Key))
            .Select(node => node.Value.GetLeftPart(UriPartial.Authority));
        return KvNodeProgram.RunAsync(
            ["members", "--endpoints", string.Join(',', running), .. options], 2 * Wait.Patience);
    }
}
