using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Processes;
using Replication;
using Replication.Geo;
using Replication.Hosting;

namespace KvProcesses.Clients;

/// <summary>A client of a cluster of node processes in plain text: the store through whichever node leads, and each
/// node by itself. Callable from any thread.</summary>
public sealed class ClusterClient : IStoreClient, IDisposable
{
    /// <summary>Name of the store that a node has by default.</summary>
    public const string Group = "kv";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);
    private readonly ReplicationClient _client;
    private readonly NodeCluster _cluster;
    private readonly ConcurrentDictionary<int, NodeApi> _nodes = [];

    /// <summary>Creates a client; nothing is dialled yet.</summary>
    /// <param name="cluster">The nodes.</param>
    /// <param name="connectionsPerNode">Connections to each node.</param>
    public ClusterClient(NodeCluster cluster, int connectionsPerNode = 1)
    {
        ArgumentNullException.ThrowIfNull(cluster);
        _cluster = cluster;
        ReplicationClientOptions options = new() { ConnectionsPerNode = connectionsPerNode };
        foreach (Uri address in cluster.Addresses.Values)
        {
            options.Endpoints.Add(address);
        }

        _client = new ReplicationClient(options);
        Store = _client.KeyValueStore(Group);
    }

    /// <summary>Gets the store.</summary>
    public RemoteKeyValueStore Store { get; }

    /// <inheritdoc/>
    public ValueTask<KeyValueWriteResult> PutAsync(
        ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value, CancellationToken cancellationToken) =>
        Store.TryPutAsync(key, value, cancellationToken: cancellationToken);

    /// <inheritdoc/>
    public ValueTask<KeyValueReadResult> GetAsync(ReadOnlyMemory<byte> key, CancellationToken cancellationToken) =>
        Store.GetAsync(key, cancellationToken: cancellationToken);

    public GroupLinks LinksOf(string group) => _client.Links(group);

    /// <summary>Asks one node what it is.</summary>
    /// <param name="node">The node.</param>
    /// <returns>Null if it can't be asked now.</returns>
    public Task<NodeView?> ViewAsync(int node) => ApiOf(node).TryViewAsync();

    /// <summary>Asks one node who belongs to the group.</summary>
    /// <param name="node">The node.</param>
    /// <returns>Null if it can't be asked now.</returns>
    public Task<MembersView?> MembersAsync(int node) => ApiOf(node).TryMembersAsync();

    /// <summary>Asks whether a new node would need a snapshot, whoever leads.</summary>
    /// <returns>Whether every node says that it has given up the beginning of its log.</returns>
    public async Task<bool> AreLogsCompactedAsync() =>
        (await Task.WhenAll(_cluster.NodeIds.Select(ViewAsync)).ConfigureAwait(false)).All(v => v?.CompactedIndex > 0);

    /// <summary>Reads every key from one replica alone.</summary>
    /// <param name="node">The node.</param>
    /// <returns>The keys in order.</returns>
    public IAsyncEnumerable<KeyValueItem> ScanReplicaAsync(int node) => ApiOf(node).ScanAsync();

    /// <summary>Waits until a node leads and a majority of the nodes says so.</summary>
    /// <param name="timeout">How long at most.</param>
    /// <returns>The leader.</returns>
    /// <exception cref="TimeoutException">There is none.</exception>
    public async Task<int> WaitForLeaderAsync(TimeSpan timeout)
    {
        long began = Stopwatch.GetTimestamp();
        while (true)
        {
            NodeView?[] views = await Task.WhenAll(_cluster.NodeIds.Select(ViewAsync)).ConfigureAwait(false);
            foreach (NodeView leader in views.OfType<NodeView>().Where(v => v.IsLeader).OrderByDescending(v => v.Term))
            {
                if (views.Count(
                    v => v is not null && v.Leader == leader.NodeId && v.Term == leader.Term) > views.Length / 2)
                {
                    return leader.NodeId;
                }
            }

            if (Stopwatch.GetElapsedTime(began) > timeout)
            {
                throw new TimeoutException(
                    $"No leader within {timeout.TotalSeconds} s; the nodes say: "
                        + $"{string.Join(" | ", views.Select(v => v?.ToString() ?? "nothing"))}");
            }

            await Task.Delay(Pause, CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _client.Dispose();
        foreach (NodeApi node in _nodes.Values)
        {
            node.Dispose();
        }
    }

    internal Task ChangeMembersAsync(MembershipChange change, CancellationToken cancellationToken) =>
        _client.ChangeMembershipAsync(Group, change, cancellationToken);

    private NodeApi ApiOf(int node) => _nodes.GetOrAdd(node, id => new NodeApi(id, _cluster.Addresses[id], Group));
}
