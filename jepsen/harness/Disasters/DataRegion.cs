using System.Globalization;
using Harness.Operations;
using Replication.TestSupport;

namespace Harness.Disasters;

/// <summary>A region with instances of the service. New machines take the addresses of those that they replace.
/// </summary>
internal sealed class DataRegion(Site site, int size, Shell shell)
{
    private readonly List<Machine> _stopped = [];

    public Site Site => site;

    public string Name => site.Name;

    public IReadOnlyList<int> Ports { get; } = FreePorts.Take(size);

    /// <summary>Gets or sets the addresses at which the other region reaches this one.</summary>
    public string Routes { get; set; } = "";

    /// <summary>Gets or sets a time before which this region has every acknowledged write, by its own reports.
    /// </summary>
    public DateTimeOffset HasAllUntil { get; set; }

    /// <summary>Lists the ids of the running processes. Any thread may call it.</summary>
    public IEnumerable<int> Processes() => site.Machines
        .Select(machine => Path.Combine(shell.Directory, $"{machine.Name}.pid")).Where(File.Exists)
        .Select(file => int.TryParse(File.ReadAllText(file), CultureInfo.InvariantCulture, out int id) ? id : 0)
        .Where(id => Directory.Exists($"/proc/{id}"));

    /// <summary>Starts an empty cluster on new machines. It is ready only once it has its role.</summary>
    public async Task FoundAsync()
    {
        await ForgetAsync();
        foreach (int port in Ports)
        {
            await site.AddMachineAsync(Name, port);
        }

        await site.BootstrapAsync();
    }

    /// <summary>Gives up all machines, which must have stopped.</summary>
    public async Task ForgetAsync()
    {
        _stopped.Clear();
        await site.ForgetAsync([.. site.Machines]);
    }

    public Task CrashAsync() => CrashAsync([.. site.Machines]);

    public async Task CrashAsync(Machine[] machines)
    {
        await site.CrashAsync(machines);
        _stopped.AddRange(machines);
    }

    /// <summary>Starts the machines that have crashed.</summary>
    public async Task RestartAsync()
    {
        foreach (Machine machine in _stopped)
        {
            await site.StartAsync(machine);
        }

        _stopped.Clear();
    }

    /// <summary>Runs a function of the shell on all machines.</summary>
    public Task ForAllAsync(string function) =>
        shell.RunAsync($"{function} {string.Join(' ', site.Machines.Select(machine => machine.Name))}");
}
