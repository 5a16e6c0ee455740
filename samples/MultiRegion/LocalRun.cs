using System.Diagnostics;
using System.Net.NetworkInformation;

namespace MultiRegion;

/// <summary>Does what compose.yaml does, with local processes and a temporary directory.</summary>
internal static class LocalRun
{
    public static async Task<int> RunAsync(bool keepRunning, CancellationToken token)
    {
        int port = FindFreePorts();
        Topology topology = new(Directory.CreateTempSubdirectory("multiregion-").FullName, port, InContainers: false);
        using CancellationTokenSource stopWan = new();
        Task wan = Task.CompletedTask;
        List<Process> nodes = [];
        try
        {
            Console.WriteLine($"Starting {Node.All.Length} nodes in {topology.Root}");
            wan = new Wan(topology).RunAsync(stopWan.Token);
            await Setup.RunAsync(topology);
            nodes.AddRange(Node.All.Select(node =>
                ReplicationTool.Start("run", "--config", topology.Settings(node), "--exit-with-input", "true")));
            foreach ((Node node, Process process) in Node.All.Zip(nodes))
            {
                string line;
                do
                {
                    line = await process.StandardOutput.ReadLineAsync(token)
                        ?? throw new IOException($"Node {node.Name} did not start. Its error is above.");
                }
                while (!line.Contains("\"ready\"", StringComparison.Ordinal));
                Console.WriteLine($"  Dashboard of {node.Name,-16}{topology.Dashboard(node)}");
            }

            int exitCode = await Scenario.RunAsync(topology, token);
            if (keepRunning)
            {
                Console.WriteLine("The nodes and their dashboards keep running. Press Ctrl+C to stop them.");
                await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return exitCode;
        }
        finally
        {
            foreach (Process node in nodes)
            {
                node.Kill();
                await node.WaitForExitAsync(CancellationToken.None);
                node.Dispose();
            }

            Directory.Delete(topology.Root, recursive: true);
            await stopWan.CancelAsync();
            await wan;
        }
    }

    // Below the ephemeral range, so that no outgoing connection takes a port before its node listens.
    private static int FindFreePorts()
    {
        HashSet<int> used = [.. IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(e => e.Port)];
        return Enumerable.Range(10_000, 10_000).Shuffle()
            .First(port => !used.Overlaps(Enumerable.Range(port, Topology.PortCount)));
    }
}
