using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvProcesses.Clients;
using KvProcesses.Processes;

namespace Replication.SystemTests.Etcd;

/// <summary>Three <c>replication run --etcd</c> processes.</summary>
[CollectionDefinition(nameof(EtcdCluster), DisableParallelization = true)]
public sealed class EtcdCluster : IAsyncLifetime
{
    private readonly TemporaryDirectory _directory = new("replication-etcd-api");

    public NodeCluster Nodes { get; private set; } = null!;

    /// <summary>Gets the access policy. With one, the nodes also require client certificates.</summary>
    public string? Policy { get; init; }

    /// <summary>Gets further options of every node.</summary>
    public List<string> Options { get; } = [];

    public IReadOnlyList<int> Ports { get; } = FreePorts.Take(3);

    public string[] Urls => [.. Ports.Select(port => $"{Scheme}://127.0.0.1:{port}")];

    public string Endpoints => string.Join(',', Urls);

    /// <summary>Gets the addresses of the nodes' own API.</summary>
    public string NodeEndpoints => string.Join(',', Nodes.Addresses.Values.Select(address => address.Authority));

    private string Scheme => Policy is null ? "http" : "https";

    public static async Task HealthyAsync(params string[] urls)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = false });
        await HealthyAsync(http, urls);
    }

    public string PathOf(string name) => Path.Combine(_directory.Path, name);

    /// <summary>Creates a client. Under a policy it has a certificate: <c>client</c> or <c>operator</c>.</summary>
    public HttpClient CreateClient(string name = "client")
    {
        SslClientAuthenticationOptions tls = new();
        if (Policy is not null)
        {
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPemFile(PathOf($"{name}.pem"), PathOf($"{name}.key")), null, offline: true);
            tls.CertificateChainPolicy =
                new() { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
            tls.CertificateChainPolicy.CustomTrustStore.ImportFromPemFile(PathOf("ca.pem"));
        }

        return new(new SocketsHttpHandler { UseProxy = false, SslOptions = tls });
    }

    public async ValueTask InitializeAsync()
    {
        Nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = _directory.Path,
            Assembly = ToolProgram.Location,
            Scheme = Scheme,

            // etcd clients do not retry writes, so a busy machine must not cause an election or a timeout.
            Options =
            [
                "--election-timeout-min", "2s", "--election-timeout-max", "4s",
                "--write-timeout", "1min", "--read-timeout", "1min", .. Options,
            ],
            OptionsOf = node => ["--etcd", $"127.0.0.1:{Ports[node - 1]}", .. SecurityOf(node)],
        });
        if (Policy is not null)
        {
            await File.WriteAllTextAsync(PathOf("policy.yaml"), Policy);
            await RunAsync(["certs", "--output", _directory.Path, "--cluster-id", $"{Nodes.ClusterId}"]);
        }

        await StartAsync();
    }

    /// <summary>Starts the nodes that are not running.</summary>
    public async Task StartAsync()
    {
        await Nodes.StartAllAsync();
        using HttpClient http = CreateClient();
        await HealthyAsync(http, Urls);
    }

    public async Task KillLeaderAsync()
    {
        using ClusterClient client = new(Nodes);
        await Nodes.KillAsync([await client.WaitForLeaderAsync(Wait.Patience)]);
    }

    /// <summary>Runs a command of the tool against this cluster. Spaces separate the arguments.</summary>
    public Task ReplicationAsync(string arguments) =>
        RunAsync($"{arguments} --endpoints {NodeEndpoints} --timeout 1min".Split(' '));

    public async ValueTask DisposeAsync()
    {
        await (Nodes?.DisposeAsync() ?? default);
        _directory.Dispose();
    }

    private static Task HealthyAsync(HttpClient http, string[] urls) =>
        Wait.PassesAsync(() => Task.WhenAll(urls.Select(url => http.GetStringAsync($"{url}/health"))));

    private static async Task RunAsync(string[] arguments)
    {
        ProgramResult result = await KvNodeProgram.RunAsync(arguments, Wait.Patience, ToolProgram.Location);
        Assert.True(result.ExitCode == 0, $"{string.Join(' ', arguments)}: {result}");
    }

    private string[] SecurityOf(int node) => Policy is null ? [] :
    [
        "--authority", PathOf("ca.pem"), "--require-client-certificate", "true", "--policy", PathOf("policy.yaml"),
        "--certificate", PathOf($"node{node}.pem"), "--certificate-key", PathOf($"node{node}.key"),
    ];
}
