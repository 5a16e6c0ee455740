using KvProcesses.Clients;
using Replication.Geo;
using Replication.TestSupport;

namespace KvProcesses.Processes;

/// <summary>A cluster of node processes on loopback. Not thread-safe.</summary>
public sealed class NodeCluster : ILinkableCluster
{
    private static readonly TimeSpan InitTimeout = TimeSpan.FromSeconds(60);
    private readonly NodeClusterOptions _options;
    private readonly SortedDictionary<int, NodeProcess> _running = [];
    private readonly TemporaryDirectory? _ownDirectory;
    private readonly string _directory;
    private ClusterClient? _client;
    private int _lastId;

    private NodeCluster(NodeClusterOptions options, IReadOnlyList<int> ports)
    {
        _options = options;
        _ownDirectory = options.Directory is null ? new("replication-nodes") : null;
        _directory = options.Directory ?? _ownDirectory!.Path;
        ClusterId = Guid.NewGuid();
        _lastId = options.Nodes;
        Addresses = Enumerable.Range(1, options.Nodes).ToDictionary(id => id, id => AddressAt(ports[id - 1]));
    }

    /// <summary>Gets the cluster.</summary>
    public Guid ClusterId { get; }

    /// <summary>Gets the nodes.</summary>
    public IReadOnlyList<int> NodeIds => [.. Addresses.Keys.Order()];

    /// <summary>Gets where each node listens.</summary>
    public IReadOnlyDictionary<int, Uri> Addresses { get; private set; }

    public ClusterAddress Address => new([.. NodeIds.Select(id => _options.Advertise(Addresses[id]))]);

    /// <summary>Gets a client in plain text, which ends with the cluster.</summary>
    public ClusterClient Client => _client ??= new(this);

    /// <summary>Gets the running process of a node.</summary>
    /// <param name="nodeId">The node.</param>
    public NodeProcess this[int nodeId] => _running.TryGetValue(nodeId, out NodeProcess? node)
        ? node
        : throw new InvalidOperationException($"Node {nodeId} was not started.");

    /// <summary>Starts three nodes in a temporary directory, and waits for a leader.</summary>
    public static Task<NodeCluster> StartAsync(params string[] options) =>
        StartAsync(new NodeClusterOptions { Options = options });

    /// <summary>Starts all nodes, and waits for a leader.</summary>
    public static async Task<NodeCluster> StartAsync(NodeClusterOptions options)
    {
        NodeCluster cluster = await InitializeAsync(options).ConfigureAwait(false);
        try
        {
            await cluster.StartAllAsync().ConfigureAwait(false);
            await cluster.LeaderAsync().ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Initializes the data directory of every node; starts none.</summary>
    /// <param name="options">What the cluster is made of.</param>
    /// <returns>The cluster.</returns>
    public static async Task<NodeCluster> InitializeAsync(NodeClusterOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        NodeCluster cluster = new(options, FreePorts.Take(options.Nodes));
        Directory.CreateDirectory(cluster._directory);
        await Task.WhenAll(cluster.NodeIds.Select(id => cluster.InitializeNodeAsync(id, joins: false)))
            .ConfigureAwait(false);
        return cluster;
    }

    /// <summary>Initializes and starts one more node, which waits until a leader takes it in.</summary>
    /// <returns>Its number, which no node had before.</returns>
    public async Task<int> StartNewAsync()
    {
        int nodeId = ++_lastId;
        Addresses = new Dictionary<int, Uri>(Addresses) { [nodeId] = AddressAt(FreePorts.Take(1)[0]) };
        await InitializeNodeAsync(nodeId, joins: true).ConfigureAwait(false);
        await StartAsync(nodeId).ConfigureAwait(false);
        return nodeId;
    }

    /// <summary>Starts one more node with an empty directory. It asks for the next id when it is added.</summary>
    /// <returns>Where it waits.</returns>
    public async Task<Uri> StartEmptyAsync()
    {
        int nodeId = ++_lastId;
        Addresses = new Dictionary<int, Uri>(Addresses) { [nodeId] = AddressAt(FreePorts.Take(1)[0]) };
        await StartAsync(nodeId, launch => launch with { Options = [.. launch.Options, "--wait-for-bootstrap=true"] })
            .ConfigureAwait(false);
        return Addresses[nodeId];
    }

    /// <summary>Kills a node that is no member any more, and counts it no longer among the nodes.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>Completes when it is gone.</returns>
    public Task RetireAsync(int nodeId)
    {
        Addresses = Addresses.Where(node => node.Key != nodeId).ToDictionary();
        return KillAsync([nodeId]);
    }

    /// <summary>Gets the data directory of a node.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>Its path.</returns>
    public string DataDirectory(int nodeId) => Path.Combine(_directory, $"node{nodeId}");

    /// <summary>Gets the file with what a node printed.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>Its path.</returns>
    public string LogFile(int nodeId) => Path.Combine(_directory, $"node{nodeId}.log");

    /// <summary>Gets what a node is started with.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>The launch; callers may change a copy.</returns>
    public NodeLaunch LaunchOf(int nodeId) => new()
    {
        NodeId = nodeId,
        ClusterId = ClusterId,
        DataDirectory = DataDirectory(nodeId),
        LogFile = LogFile(nodeId),
        Listen = Addresses[nodeId],
        Assembly = _options.Assembly,
        StartProcess = _options.StartProcess,
        StartTimeout = _options.StartTimeout,
        Wrapper = _options.Wrapper,
        Options = [.. _options.Options, .. _options.OptionsOf(nodeId)],
    };

    /// <summary>Starts all nodes that don't run, and waits until each is ready.</summary>
    /// <returns>Completes when all are.</returns>
    public Task StartAllAsync() => Task.WhenAll(NodeIds.Where(id => !IsRunning(id)).Select(id => StartAsync(id)));

    /// <summary>Starts a node and waits until it is ready.</summary>
    /// <param name="nodeId">The node; not running.</param>
    /// <param name="change">Changes what it is started with.</param>
    /// <returns>The running node.</returns>
    public async Task<NodeProcess> StartAsync(int nodeId, Func<NodeLaunch, NodeLaunch>? change = null)
    {
        NodeProcess? former;
        lock (_running)
        {
            _running.Remove(nodeId, out former);
        }

        if (former is not null)
        {
            await former.DisposeAsync().ConfigureAwait(false);
        }

        NodeLaunch launch = LaunchOf(nodeId);
        NodeProcess node = await NodeProcess.StartAsync(change?.Invoke(launch) ?? launch).ConfigureAwait(false);
        lock (_running)
        {
            _running[nodeId] = node;
        }

        return node;
    }

    public Task<int> LeaderAsync() => Client.WaitForLeaderAsync(Wait.Patience);

    public GroupLinks LinksOf(string group) => Client.LinksOf(group);

    /// <summary>Gets whether a node runs, paused or not.</summary>
    /// <param name="nodeId">The node.</param>
    /// <returns>Whether it does.</returns>
    public bool IsRunning(int nodeId)
    {
        lock (_running)
        {
            return _running.TryGetValue(nodeId, out NodeProcess? node) && node.IsRunning;
        }
    }

    /// <summary>Kills every running node with SIGKILL, one right after the other, then waits until all are
    /// gone.</summary>
    /// <returns>Completes when all are gone.</returns>
    public Task KillAllAsync() => KillAsync(NodeIds);

    /// <summary>Kills those of some nodes that run, as <see cref="KillAllAsync"/> does.</summary>
    /// <param name="nodeIds">The nodes.</param>
    /// <returns>Completes when they are gone.</returns>
    public async Task KillAsync(IReadOnlyList<int> nodeIds)
    {
        List<NodeProcess> nodes;
        lock (_running)
        {
            nodes = [.. _running.Where(node => nodeIds.Contains(node.Key)).Select(node => node.Value)];
        }

        foreach (NodeProcess node in nodes)
        {
            node.Kill();
        }

        foreach (NodeProcess node in nodes)
        {
            await node.WaitForExitAsync(TimeSpan.FromSeconds(30)).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _client?.Dispose();
        foreach (NodeProcess node in _running.Values)
        {
            await node.DisposeAsync().ConfigureAwait(false);
        }

        _running.Clear();
        _ownDirectory?.Dispose();
    }

    private Uri AddressAt(int port) => new($"{_options.Scheme}://127.0.0.1:{port}");

    private async Task InitializeNodeAsync(int nodeId, bool joins)
    {
        List<string> arguments =
            ["init", "--node-id", $"{nodeId}", "--cluster-id", $"{ClusterId}", "--data-directory",
                DataDirectory(nodeId), "--join", $"{joins}"];
        foreach ((int id, Uri address) in Addresses)
        {
            arguments.AddRange(["--member", $"{id}={_options.Advertise(address).GetLeftPart(UriPartial.Authority)}"]);
        }

        ProgramResult result =
            await KvNodeProgram.RunAsync(arguments, InitTimeout, _options.Assembly).ConfigureAwait(false);
        if (result.ExitCode != 0)
        {
            throw new InvalidOperationException($"init ended with code {result.ExitCode}: {result.Error.Trim()}");
        }
    }
}
