using System.Net.NetworkInformation;

namespace MultiRegion;

/// <summary>Does what compose.yaml does, with local processes and a temporary directory.</summary>
internal static class LocalRun
{
    public static async Task<int> RunAsync(bool keepRunning, CancellationToken token)
    {
        int port = FindFreePorts();
        Topology topology = new(Directory.CreateTempSubdirectory("multiregion-").FullName, port, InContainers: false);
        using CancellationTokenSource stop = new();
        List<Task> services = [];
        try
        {
            Console.WriteLine($"Starting three regions in {topology.Root}");
            services.Add(new Wan(topology).RunAsync(stop.Token));
            await Setup.RunAsync(topology, token);
            foreach (Region region in Region.All)
            {
                services.Add(new Machine(topology, region).RunAsync(stop.Token));
                Console.WriteLine($"  Dashboard of {region.Name,-6}{Topology.UrlOf(topology.Http(region), "http")}"
                    + (region == Region.North ? "" : "/replication"));
            }

            int exitCode = await Scenario.RunAsync(topology, token);
            if (keepRunning)
            {
                Console.WriteLine("The regions keep running. Press Ctrl+C to stop them.");
                await Task.Delay(Timeout.Infinite, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            return exitCode;
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(services);
            Directory.Delete(topology.Root, recursive: true);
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
