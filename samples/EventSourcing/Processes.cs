using System.Diagnostics;
using System.Net.NetworkInformation;

namespace EventSourcing;

/// <summary>Starts nodes and workers on loopback ports, and removes them and their data at the end.</summary>
internal sealed class Processes : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("event-sourcing-");
    private readonly List<Process> _started = [];

    // Below the ephemeral range, so that no outgoing connection takes a port first.
    public Uri[] Addresses { get; } =
    [
        .. Enumerable.Range(8_100, 1_800)
            .Except(IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(used => used.Port))
            .Shuffle().Take(3).Select(port => new Uri($"http://127.0.0.1:{port}")),
    ];

    public Process StartNode(int id) => Start("node",
    [
        "ClusterName=shop", $"NodeId={id}", $"DataDirectory={Path.Combine(_data.FullName, $"node{id}")}",
        .. Addresses.Select((address, i) => $"Members:{i + 1}={address}"),
    ]);

    public Process StartWorker() => Start("worker", Addresses.Select((address, i) => $"Endpoints:{i}={address}"));

    public void Dispose()
    {
        foreach (Process process in _started)
        {
            process.Kill();
            process.WaitForExit();
            process.Dispose();
        }

        _data.Delete(recursive: true);
    }

    private Process Start(string role, IEnumerable<string> settings)
    {
        string[] arguments =
        [
            typeof(Processes).Assembly.Location, role, .. settings.Select(setting => $"Replication:{setting}"),
            "Logging:LogLevel:Default=Error", "hostBuilder:reloadConfigOnChange=false",
        ];
        _started.Add(Process.Start(new ProcessStartInfo("dotnet", arguments) { RedirectStandardInput = true })!);
        return _started[^1];
    }
}
