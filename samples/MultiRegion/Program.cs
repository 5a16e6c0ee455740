using System.Net.Sockets;
using System.Runtime.InteropServices;
using MultiRegion;
using Replication.Errors;
using Replication.Grpc;

using CancellationTokenSource stop = new();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
Topology compose = new("/state", BasePort: 7000, InContainers: true);
try
{
    switch (args)
    {
        case [] or ["--keep"]:
            return await LocalRun.RunAsync(keepRunning: args.Length > 0, stop.Token);
        case ["scenario"] when Directory.Exists(compose.Root):
            return await Scenario.RunAsync(compose, stop.Token);
        case ["setup"] when Directory.Exists(compose.Root):
            await Setup.RunAsync(compose);
            return 0;
        case ["wan"] when Directory.Exists(compose.Root):
            await new Wan(compose).RunAsync(stop.Token);
            return 0;
        case ["cut", string region] when Directory.Exists(compose.Root) && Topology.Regions.Contains(region):
            await Wan.CutAsync(compose, region, stop.Token);
            return 0;
        case ["heal"] when Directory.Exists(compose.Root):
            await Wan.HealAsync(compose, stop.Token);
            return 0;
        case ["health", string name] when Array.Find(Node.All, n => n.Name == name) is { } node:
            return await IsHealthyAsync(node) ? 0 : 1;
        default:
            Console.Error.WriteLine("Run without arguments, or with --keep, to use local processes. In the containers "
                + "of compose.yaml: scenario, setup, wan, cut east|west|north, heal, health NODE.");
            return 2;
    }
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.Error.WriteLine("Interrupted.");
    return 130;
}
catch (Exception e) when (e is ReplicationException or TimeoutException or IOException or SocketException)
{
    Console.Error.WriteLine($"FAILED: {e.Message}");
    return 1;
}

void Stop(PosixSignalContext signal)
{
    signal.Cancel = !stop.IsCancellationRequested;
    stop.Cancel();
}

async Task<bool> IsHealthyAsync(Node node)
{
    ReplicationClientOptions options = compose.Client(node.Region, node, compose.Home(node), $"node{node.Id}");
    options.ConnectTimeout = options.AttemptTimeout = options.CallTimeout = TimeSpan.FromSeconds(30);
    using ReplicationClient client = new(options);
    return await client.GetStatusAsync(compose.Address(node), stop.Token)
        is { Fault: null, Groups: [{ Leader.Value: > 0 }, ..] };
}
