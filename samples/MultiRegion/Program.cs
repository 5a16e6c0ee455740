using System.Net.Sockets;
using System.Runtime.InteropServices;
using MultiRegion;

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
        case ["wan"] when Directory.Exists(compose.Root):
            await Setup.RunAsync(compose, stop.Token);
            await new Wan(compose).RunAsync(stop.Token);
            return 0;
        case ["region", string name] when Directory.Exists(compose.Root)
            && Array.Find(Region.All, each => each.Name == name) is { } region:
            await new Machine(compose, region).RunAsync(stop.Token);
            return 0;
        default:
            Console.Error.WriteLine("Run without arguments, or with --keep, to use local processes. In the containers "
                + "of compose.yaml: wan, region east|west|north, scenario.");
            return 2;
    }
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.Error.WriteLine("Interrupted.");
    return 130;
}
catch (Exception e) when (e is InvalidOperationException or TimeoutException or IOException or SocketException)
{
    Console.Error.WriteLine($"FAILED: {e.Message}");
    return 1;
}

void Stop(PosixSignalContext signal)
{
    signal.Cancel = !stop.IsCancellationRequested;
    stop.Cancel();
}
