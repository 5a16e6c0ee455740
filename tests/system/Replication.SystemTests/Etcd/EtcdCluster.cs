using KvProcesses.Clients;
using KvProcesses.Processes;

namespace Replication.SystemTests.Etcd;

/// <summary>Three <c>replication run --etcd</c> processes.</summary>
[CollectionDefinition(nameof(EtcdCluster), DisableParallelization = true)]
public sealed class EtcdCluster : IAsyncLifetime, IAsyncDisposable
{
    private readonly TemporaryDirectory _directory = new("replication-etcd-api");

    public NodeCluster Nodes { get; private set; } = null!;

    public IReadOnlyList<int> Ports { get; } = FreePorts.Take(3);

    public string[] Urls => [.. Ports.Select(port => $"http://127.0.0.1:{port}")];

    public string Endpoints => string.Join(',', Urls);

    /// <summary>Gets the addresses of the nodes' own API.</summary>
    public string NodeEndpoints => string.Join(',', Nodes.Addresses.Values.Select(address => address.Authority));

    public static async Task HealthyAsync(params string[] urls)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await Eventually.PassesAsync(() => Task.WhenAll(urls.Select(url => http.GetStringAsync($"{url}/health"))));
    }

    public async Task InitializeAsync()
    {
        Nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = _directory.Path,
            Assembly = ToolProgram.Location,

            // etcd clients do not retry writes, so a busy machine must not cause an election or a timeout.
            Options =
            [
                "--election-timeout-min", "2s", "--election-timeout-max", "4s",
                "--write-timeout", "1min", "--read-timeout", "1min",
            ],
            OptionsOf = node => ["--etcd", $"127.0.0.1:{Ports[node - 1]}"],
        });
        await StartAsync();
    }

    /// <summary>Starts the nodes that are not running.</summary>
    public async Task StartAsync()
    {
        await Nodes.StartAllAsync();
        await HealthyAsync(Urls);
    }

    public async Task KillLeaderAsync()
    {
        using ClusterClient client = new(Nodes);
        await Nodes.KillAsync([await client.WaitForLeaderAsync(Eventually.Patience)]);
    }

    /// <summary>Runs a command of the tool against this cluster. Spaces separate the arguments.</summary>
    public async Task ReplicationAsync(string arguments)
    {
        ProgramResult result = await KvNodeProgram.RunAsync(
            $"{arguments} --endpoints {NodeEndpoints} --timeout 1min".Split(' '), Eventually.Patience,
            ToolProgram.Location);
        Assert.True(result.ExitCode == 0, $"{arguments}: {result}");
    }

    Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();

    public async ValueTask DisposeAsync()
    {
        await (Nodes?.DisposeAsync() ?? default);
        _directory.Dispose();
    }
}
