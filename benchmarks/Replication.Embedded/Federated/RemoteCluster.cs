using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.Embedded.Federated;

/// <summary>Node processes on loopback, and their clients.</summary>
internal sealed class RemoteCluster(TemporaryDirectory files, NodeCluster nodes, bool useTls) : IAsyncDisposable
{
    public const int HotKeys = 1000;
    public static readonly string[] Stores = ["a", "b", "c", "d"];
    public static readonly byte[] Value = new byte[100];

    private readonly List<ReplicationClient> _clients = [];

    public NodeCluster Nodes => nodes;

    public static async Task<RemoteCluster> StartAsync(int size, bool useTls = false, string? policy = null)
    {
        TemporaryDirectory files = new("replication-federation");
        NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = files.Path,
            Nodes = size,
            Scheme = useTls ? "https" : "http",
            Options =
                ["--stores", string.Join(',', Stores), "--election-timeout-min", "2s", "--election-timeout-max", "4s"],
        });
        RemoteCluster cluster = new(files, nodes, useTls);
        try
        {
            await cluster.StartNodesAsync(policy);
            await FillAsync(cluster.Connect().KeyValueStore("a"), Keys("", HotKeys));
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public static IEnumerable<ReadOnlyMemory<byte>> Keys(string mount, int count) =>
        Enumerable.Range(0, count).Select(n => ((StoreBytes)$"{mount}orders/{n:D7}").Memory);

    public static async Task FillAsync(IKeyValueStore store, IEnumerable<ReadOnlyMemory<byte>> keys)
    {
        foreach (ReadOnlyMemory<byte>[] chunk in keys.Chunk(1000))
        {
            KeyValueBatch batch = chunk.Aggregate(new KeyValueBatch(), (all, key) => all.Put(key, Value));
            (await store.WriteAsync(batch)).EnsureCommitted();
        }
    }

    /// <summary>Creates a client of the whole cluster, or of one node.</summary>
    public ReplicationClient Connect(int? node = null)
    {
        _clients.Add(new(new()
        {
            Endpoints = { nodes.Addresses[node ?? 1] },
            DiscoverMembers = node is null,
            ConnectTimeout = TimeSpan.FromSeconds(20),
            AttemptTimeout = TimeSpan.FromSeconds(20),
            CallTimeout = TimeSpan.FromMinutes(1),
            CertificateFiles = useTls
                ? new() { AuthorityPath = At("ca.pem"), CertificatePath = At("load.pem"), KeyPath = At("load.key") }
                : null,
        }));
        return _clients[^1];
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await nodes.DisposeAsync();
        files.Dispose();
    }

    private string At(string name) => Path.Combine(files.Path, name);

    private async Task StartNodesAsync(string? policy)
    {
        if (!useTls)
        {
            await nodes.StartAllAsync();
            return;
        }

        ProgramResult certs = await KvNodeProgram.RunAsync(
            ["certs", "--output", files.Path, "--cluster-id", $"{nodes.ClusterId}", "--clients", "load"],
            TimeSpan.FromMinutes(1), Path.Combine(AppContext.BaseDirectory, "Replication.Cli.dll"));
        if (certs.ExitCode != 0)
        {
            throw new IOException($"'replication certs' failed: {certs.Error}");
        }

        await File.WriteAllTextAsync(At("policy.yaml"), policy);
        await Task.WhenAll(nodes.NodeIds.Select(id => nodes.StartAsync(id, launch => launch with
        {
            Options =
            [
                .. launch.Options, "--authority", At("ca.pem"), "--require-client-certificate", "true",
                "--certificate", At($"node{id}.pem"), "--certificate-key", At($"node{id}.key"),
                .. policy is null ? [] : (string[])["--policy", At("policy.yaml")],
            ],
        })));
    }
}
