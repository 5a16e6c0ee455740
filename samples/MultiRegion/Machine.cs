using System.Diagnostics;

namespace MultiRegion;

/// <summary>Runs a region's process behind a power switch, so that the scenario needs no access to Docker.</summary>
internal sealed class Machine(Topology topology, Region region)
{
    private readonly Lock _gate = new();
    private Process? _process;

    public async Task RunAsync(CancellationToken token)
    {
        try
        {
            SetPower(isOn: true);
            await Sockets.ServeSwitchAsync(topology.ListenAddress, topology.PowerSwitch(region).Port, SetPower, token);
        }
        finally
        {
            SetPower(isOn: false);
        }
    }

    private void SetPower(bool isOn)
    {
        lock (_gate)
        {
            if (_process is not null && (!isOn || _process.HasExited))
            {
                _process.Kill();
                _process.WaitForExit();
                _process.Dispose();
                _process = null;
            }

            if (isOn)
            {
                _process ??= Start();
            }
        }
    }

    private Process Start()
    {
        string http = $"{topology.ListenAddress}:{topology.Http(region).Port}";
        string level = Environment.GetEnvironmentVariable("LOG_LEVEL") ?? "Error";
        Process process = region == Region.North
            ? Programs.Start(
                Programs.Tool, topology.Home(region), "run", "--config", topology.Settings(region), "--http", http,
                "--http-anonymous", "dashboard", "--log-level", level)
            : Programs.Start(
                Programs.Service, topology.Home(region), "--urls", $"http://{http}", "--PublicDashboard=true",
                $"--Logging:LogLevel:Default={level}", "--Logging:LogLevel:Microsoft=Error",
                "--Logging:LogLevel:Microsoft.Extensions.Diagnostics.HealthChecks=None");

        // The tool logs to standard error, and prints only events for scripts here.
        process.OutputDataReceived += (_, line) =>
        {
            if (line.Data is not null && region != Region.North)
            {
                Console.Error.WriteLine($"{region.Name}: {line.Data}");
            }
        };
        process.BeginOutputReadLine();
        return process;
    }
}
