using System.Net;
using System.Text;
using Microsoft.Extensions.Logging;
using Replication.Cli.Settings;
using Replication.Etcd;
using Replication.Grpc;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Files;

namespace Replication.Cli.Commands;

/// <summary>Several nodes in this process, on loopback. An empty path selects a temporary directory.</summary>
internal sealed class DevCluster(string path, Uri[] addresses, NodeSettings shared, ILoggerFactory loggers)
    : IAsyncDisposable
{
    public const int DefaultPort = 7001;
    public const int DefaultNodes = 3;

    // The prefix keeps a restart from opening a real cluster's directories. The rest is random, so that two
    // development clusters can be linked.
    private const string IdPrefix = "de7de7de-0000-4000-8000-";
    private const string IdFile = "cluster-id";

    private readonly List<ReplicaHost> _hosts = [];
    private readonly ClusterMember[] _members = [.. addresses.Select((a, i) => new ClusterMember(new(i + 1), a))];

    /// <summary>Gets what creates a copy of the shared settings for each node.</summary>
    public required Func<NodeSettings> ReadSettings { get; init; }

    public Action<ReplicaHost, GrpcTransport>? NodeStarted { get; init; }

    public List<EtcdServer> EtcdServers { get; } = [];

    public bool IsTemporary { get; } = path.Length == 0;

    public string Root { get; } =
        path.Length == 0 ? Directory.CreateTempSubdirectory("replication-dev-").FullName : Path.GetFullPath(path);

    // Directories from earlier versions have no id file, and this id.
    private Guid ClusterId { get; set; } = new(IdPrefix + "000000000001");

    public static Uri[] Addresses(int firstPort, int count, string scheme = "http") =>
        [.. Enumerable.Range(firstPort, count).Select(port => new Uri($"{scheme}://127.0.0.1:{port}"))];

    /// <summary>Starts the nodes and waits until every group has a leader.</summary>
    public async Task StartAsync(CancellationToken stop)
    {
        Initialize();
        foreach (ClusterMember member in _members)
        {
            await StartNodeAsync(member, stop);
        }

        while (_hosts.Any(host => shared.Hosted.Any(group =>
            host.FindGroup(group)?.Client.Status is { IsInTransit: false, Raft.Leader.IsNone: true })))
        {
            ThrowIfFaulted();
            await Task.Delay(20, stop);
        }
    }

    /// <summary>Waits for the token, and throws if a node fails first.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using CancellationTokenSource ended =
            CancellationTokenSource.CreateLinkedTokenSource([stop, .. _hosts.Select(host => host.Faulted)]);
        await RunCommand.UntilAsync(ended.Token);
        ThrowIfFaulted();
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(EtcdServers.Select(server => server.DisposeAsync().AsTask()));
        await Task.WhenAll(_hosts.Select(host => host.DisposeAsync().AsTask()));
        if (IsTemporary)
        {
            Directory.Delete(Root, recursive: true);
        }
    }

    private void Initialize()
    {
        try
        {
            DirectoryInfo root = PrivateFiles.CreateDirectory(Root);
            if (!root.EnumerateFileSystemInfos().Any())
            {
                ClusterId = new(IdPrefix + $"{Guid.NewGuid()}"[IdPrefix.Length..]);
                using IFile file = new PhysicalFileSystem(Root).Open(IdFile, FileOpenMode.New);
                file.Write(0, Encoding.ASCII.GetBytes($"{ClusterId}\n"));
                file.Sync();
                foreach (NodeId node in _members.Select(member => member.NodeId))
                {
                    DataDirectory.Initialize(
                        new PhysicalFileSystem(PathOf(node)), ClusterId, node, _members, Guid.NewGuid());
                }
            }
            else if (root.GetFiles(IdFile) is [var saved] && BoundedInput.ReadText(saved.FullName) is var text
                && text.StartsWith(IdPrefix, StringComparison.Ordinal) && Guid.TryParse(text, out Guid id))
            {
                ClusterId = id;
            }

            int found = root.GetDirectories("node?").Length;
            if (found != _members.Length)
            {
                throw new DataDirectoryException($"{Root} is not empty and holds {found} node directories, not "
                    + $"{_members.Length}. Use an empty directory, or the --nodes of the first run.");
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new NodeException(ExitCode.BadDirectory, $"{Root} cannot be used: {e.Message}", e);
        }
    }

    private async Task StartNodeAsync(ClusterMember self, CancellationToken stop)
    {
        // The nodes share the keys that were loaded once.
        NodeSettings settings = ReadSettings();
        (settings.Host.EncryptionKey, settings.Host.KeyWrapper) = (null, shared.Host.Keys);
        (settings.Host.ClusterId, settings.Host.NodeId) = (ClusterId, self.NodeId);
        settings.Network.Listen = new IPEndPoint(IPAddress.Loopback, self.Address.Port);

        // The stored addresses are those of the first run, which may have had another --port.
        foreach (ClusterMember member in _members)
        {
            settings.Network.PeerAddresses[member.NodeId] = member.Address;
            settings.Network.AdvertisedAddresses[member.NodeId] = member.Address;
        }

        settings.Network.PeerAddresses.Remove(self.NodeId);
        try
        {
            (ReplicaHost host, GrpcTransport transport) = await RunCommand.StartHostAsync(
                settings, PathOf(self.NodeId), loggers, directory => new(settings.Network, directory, loggers), stop);
            _hosts.Add(host);
            NodeStarted?.Invoke(host, transport);
        }
        catch (NodeException e) when (e.Code == ExitCode.BadAddress)
        {
            throw new NodeException(e.Code, $"{e.Message} Choose other ports with --port.", e);
        }

        if (await shared.Etcd.StartAsync(_hosts[^1], shared.Stores, portOffset: _hosts.Count - 1) is { } etcd)
        {
            EtcdServers.Add(etcd);
        }
    }

    private string PathOf(NodeId node) => Path.Combine(Root, $"node{node}");

    private void ThrowIfFaulted()
    {
        if (_hosts.Find(host => host.Fault is not null) is { Fault: { } fault } failed)
        {
            throw new NodeException(ExitCode.StorageFailed, $"Node {failed.NodeId} failed: {fault.Message}", fault);
        }
    }
}
