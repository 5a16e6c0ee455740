using System.Text.Json;
using Replication;
using Replication.Hosting;
using Replication.Raft;
using Replication.TestSupport;

namespace Harness.Operations;

/// <summary>One cluster, and the commands that start, stop and address its nodes.</summary>
/// <param name="name">Names its machines, and the shell variable with its client options.</param>
/// <param name="id">The cluster id.</param>
/// <param name="shell">Runs the commands.</param>
/// <param name="secrets">Its certificates, policy and key.</param>
internal sealed class Site(string name, Guid id, Shell shell, Secrets secrets)
{
    private readonly Dictionary<string, string> _variables = [];
    private volatile Machine[] _machines = [];
    private int _made;

    public string Name { get; } = name;

    public Guid Id { get; } = id;

    /// <summary>Gets the machines that belong to the cluster, or are about to. Any thread may read them.
    /// </summary>
    public IReadOnlyList<Machine> Machines => _machines;

    /// <summary>Gets whether each machine has a file system of its own, which can fill up.</summary>
    public bool HasDisks { get; init; }

    /// <summary>Gets or sets the options of all nodes, other than those of the release.</summary>
    public string Options { get; set; } = "";

    /// <summary>Gets or sets what a node runs from its next start.</summary>
    public Release Release { get; set; } = new();

    public string Endpoints => string.Join(',', _machines.Select(machine => UriOf(machine)));

    public string UriOf(Machine machine) => $"{secrets.Scheme}://{machine.Address}";

    /// <summary>Starts a new cluster with one node for each region named.</summary>
    public async Task FoundAsync(params string[] regions)
    {
        foreach (string region in regions)
        {
            await AddMachineAsync(region);
        }

        await BootstrapAsync();
        await AwaitReadyAsync(_machines);
    }

    /// <summary>Starts a new cluster on the machines, which must be empty.</summary>
    public async Task BootstrapAsync()
    {
        foreach ((int index, Machine machine) in _machines.Index())
        {
            machine.Id = index + 1;
        }

        string members = string.Join(',', _machines.Select(each => $"{each.Id}={UriOf(each)},region={each.Region}"));
        await SetAsync($"{Name}_founders", members);
        foreach (Machine machine in _machines)
        {
            machine.Options = $"--node-id {machine.Id} --member ${Name}_founders";
            await StartAsync(machine);
        }

        await UpdateEndpointsAsync();
        await ToolAsync("bootstrap");
    }

    /// <summary>Sets up a machine, without starting its node.</summary>
    public async Task<Machine> AddMachineAsync(string region, int? port = null)
    {
        Machine machine = new($"node-{Name}-{++_made}", region) { Port = port ?? FreePorts.TakeRange(1) };
        await shell.RunAsync($"{(HasDisks ? "disk" : "mkdir")} {machine.Name}");
        _machines = [.. _machines, machine];
        return machine;
    }

    /// <summary>Starts an empty node.</summary>
    /// <returns>What <c>node add</c> and <c>node replace</c> take.</returns>
    public async Task<string> StartEmptyAsync(string region)
    {
        Machine machine = await AddMachineAsync(region);
        await StartAsync(machine);
        return $"{machine.Address},region={region}";
    }

    public async Task StartAsync(Machine machine) => await shell.RunAsync(await StartCommandAsync(machine));

    /// <summary>Starts a node that may exit at once.</summary>
    public async Task TryStartAsync(Machine machine) => await shell.TryAsync(await StartCommandAsync(machine));

    public Task StopAsync(Machine machine) => shell.RunAsync($"stop {machine.Name}");

    public Task CrashAsync(IEnumerable<Machine> machines) => shell.RunAsync($"crash {NamesOf(machines)}");

    /// <summary>Restarts nodes one after another, and waits for each one's readiness.</summary>
    public async Task RollAsync(IEnumerable<Machine> machines)
    {
        foreach (Machine machine in machines)
        {
            await StopAsync(machine);
            await StartAsync(machine);
            await AwaitReadyAsync([machine]);
        }
    }

    public async Task AwaitReadyAsync(IEnumerable<Machine> machines)
    {
        foreach (Machine machine in machines)
        {
            await shell.RunAsync($"ready {machine.HttpPort}");
        }
    }

    /// <summary>Gives up machines whose nodes no longer run.</summary>
    public async Task ForgetAsync(IReadOnlyCollection<Machine> machines)
    {
        _machines = [.. _machines.Except(machines)];
        await UpdateEndpointsAsync();
    }

    /// <summary>Points later commands at the current machines.</summary>
    public Task UpdateEndpointsAsync() => SetAsync(Name, Join($"--endpoints {Endpoints}", secrets.OperatorOptions(Id)));

    /// <summary>Fails if a node has exited by itself.</summary>
    public async Task RequireRunningAsync()
    {
        if (await shell.QueryAsync($"running {NamesOf(_machines)}") is { ExitCode: not 0 } result)
        {
            throw new ViolationException("nodes", result.Error.Trim());
        }
    }

    public async Task<Machine[]> VotersAsync()
    {
        using ReplicationClient client = new(ClientOptions("operator"));
        IReadOnlyList<ClusterNode> nodes = await client.Cluster.ListNodesAsync();
        return [.. _machines.Where(each => nodes.Any(n => n.Id.Value == each.Id && n.Role != MemberRole.Learner))];
    }

    public string CommandOf(string arguments) => $"replication {arguments} ${Name}";

    /// <summary>Runs the tool against this cluster. It must succeed.</summary>
    public Task<string> ToolAsync(string arguments) => shell.RunAsync(CommandOf(arguments));

    /// <summary>Connects as an operator, or as the application.</summary>
    public ReplicationClientOptions ClientOptions(string holder)
    {
        ReplicationClientOptions options = new() { CertificateFiles = secrets.FilesOf(Id, holder) };
        Array.ForEach(_machines, machine => options.Endpoints.Add(new(UriOf(machine))));
        return options;
    }

    /// <summary>Parses the output of <c>--json</c>.</summary>
    public static JsonElement[] Rows(string output) =>
        [.. output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line))];

    private async Task<string> StartCommandAsync(Machine machine)
    {
        string settings = Join(
            $"--cluster-id {Id} --wait-for-bootstrap true", Release.Options, Options, secrets.NodeOptions(Id, "{id}"));
        await SetAsync($"{Name}_settings", settings);
        return Join(
            $"start {machine.Name} {Release.Program} ${Name}_settings",
            $"--listen {machine.Address} --http 127.0.0.1:{machine.HttpPort}", machine.Options);
    }

    private async Task SetAsync(string variable, string value)
    {
        if (_variables.GetValueOrDefault(variable) != value)
        {
            _variables[variable] = value;
            await shell.RunAsync($"{variable}={Shell.Quote(value)}");
        }
    }

    private static string NamesOf(IEnumerable<Machine> machines) => string.Join(' ', machines.Select(m => m.Name));

    private static string Join(params string[] parts) => string.Join(' ', parts.Where(part => part.Length > 0));
}
