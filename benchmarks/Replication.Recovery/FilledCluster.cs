using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Primitives;

namespace Replication.Recovery;

/// <summary>Three node processes with their data on the disk, and what is done to them.</summary>
internal sealed class FilledCluster : IAsyncDisposable
{
    /// <summary>Keys from here on are not those that the cluster was filled with.</summary>
    public const long FirstFreeKey = 1L << 40;

    private const int InFlight = 1024;
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(5);
    private readonly NodeCluster _cluster;
    private readonly ClusterClient _client;

    private FilledCluster(NodeCluster cluster)
    {
        _cluster = cluster;
        _client = new ClusterClient(cluster);
    }

    public static async Task<FilledCluster> StartAsync(string directory, string node, int keys, int valueBytes)
    {
        FilledCluster filled = new(await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory, Assembly = node, Options = ["--log-level", "Warning"],
        }));
        await filled._cluster.StartAllAsync();
        await filled._client.WaitForLeaderAsync(Patience);
        byte[] value = new byte[valueBytes];
        Random.Shared.NextBytes(value);
        long next = 0;
        await Task.WhenAll(Enumerable.Range(0, InFlight).Select(async _ =>
        {
            while (Interlocked.Increment(ref next) is var key && key <= keys)
            {
                while ((await filled._client.PutAsync(BitConverter.GetBytes(key), value, default)).Outcome
                    != WriteOutcome.Committed)
                {
                }
            }
        }));
        return filled;
    }

    /// <summary>Stops a follower and starts it again.</summary>
    /// <returns>Milliseconds from the start of its process until it has applied all that was committed by
    /// then.</returns>
    public async Task<double> RestartFollowerAsync(bool isKilled)
    {
        int leader = await _client.WaitForLeaderAsync(Patience);
        int follower = _cluster.NodeIds.First(node => node != leader);
        await EndAsync(follower, isKilled);
        long target = (await _client.ViewAsync(leader))!.CommitIndex;
        long began = Stopwatch.GetTimestamp();
        await _cluster.StartAsync(follower);
        while ((await _client.ViewAsync(follower))?.AppliedIndex is not { } applied || applied < target)
        {
            await Task.Delay(5);
        }

        return Stopwatch.GetElapsedTime(began).TotalMilliseconds;
    }

    /// <summary>Stops the leader as an operator does, while others write.</summary>
    /// <returns>The longest time without an acknowledgement, in milliseconds.</returns>
    public async Task<double> StopLeaderAsync()
    {
        int leader = await _client.WaitForLeaderAsync(Patience);
        await using Writers writers = new(_client);
        await Task.Delay(TimeSpan.FromSeconds(2));
        writers.TakeLongest();
        await EndAsync(leader, isKilled: false);
        await Task.Delay(TimeSpan.FromSeconds(1));
        TimeSpan longest = writers.TakeLongest();
        await _cluster.StartAsync(leader);
        await Task.Delay(TimeSpan.FromSeconds(2));
        return longest.TotalMilliseconds;
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _cluster.DisposeAsync();
    }

    private async Task EndAsync(int node, bool isKilled)
    {
        NodeProcess process = _cluster[node];
        if (isKilled)
        {
            process.Kill();
        }
        else
        {
            process.Terminate();
        }

        await process.WaitForExitAsync(Patience);
    }
}
