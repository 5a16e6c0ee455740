using System.Collections.Concurrent;
using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication;

namespace KvProcesses.Workloads;

/// <summary>Restarts nodes with SIGTERM while writers put values, one at a time each and without retries.</summary>
public sealed class RollingRestart : IAsyncDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly NodeCluster _cluster;
    private readonly ClusterClient _observer;
    private readonly CancellationTokenSource _stop = new();
    private readonly ConcurrentQueue<string> _failures = [];
    private readonly Lock _lock = new();
    private readonly long[] _completed;
    private readonly Task _writing;
    private TimeSpan _slowest;
    private volatile bool _isNodeDown;

    /// <summary>Starts the writers.</summary>
    /// <param name="cluster">The running nodes.</param>
    /// <param name="writers">The store and the value size of each writer.</param>
    public RollingRestart(NodeCluster cluster, IReadOnlyList<(RemoteKeyValueStore Store, int ValueBytes)> writers)
    {
        ArgumentNullException.ThrowIfNull(writers);
        (_cluster, _observer, _completed) = (cluster, new ClusterClient(cluster), new long[writers.Count]);
        _writing = Task.WhenAll(writers.Select((writer, index) => WriteAsync(writer.Store, writer.ValueBytes, index)));
    }

    /// <summary>Gets the pause between writes while a node is down. It limits the backlog of a slow start.</summary>
    public TimeSpan DowntimePause { get; init; }

    /// <summary>Gets the outcome of each write that did not commit.</summary>
    public IReadOnlyCollection<string> Failures => _failures;

    /// <summary>Gets the number of completed writes.</summary>
    public long Writes => _completed.Sum();

    /// <summary>Stops a node, starts it again, and waits until it has caught up.</summary>
    /// <param name="node">The node.</param>
    /// <param name="settleTime">How long to keep observing afterwards.</param>
    /// <returns>What the writers saw.</returns>
    public async Task<NodeRestart> RestartAsync(int node, TimeSpan settleTime)
    {
        await TakeSlowestAsync().ConfigureAwait(false);
        int failedBefore = _failures.Count;
        bool wasLeader = await _observer.WaitForLeaderAsync(Patience).ConfigureAwait(false) == node;
        _cluster[node].Terminate();
        int exitCode = await _cluster[node].WaitForExitAsync(Patience).ConfigureAwait(false);
        if (exitCode != 0)
        {
            throw new InvalidOperationException($"Node {node} exited with code {exitCode} after SIGTERM.");
        }

        TimeSpan stopping = await TakeSlowestAsync().ConfigureAwait(false);
        _isNodeDown = true;
        await _cluster.StartAsync(node).ConfigureAwait(false);
        _isNodeDown = false;
        await CatchUpAsync(node).ConfigureAwait(false);
        await Task.Delay(settleTime).ConfigureAwait(false);
        return new NodeRestart(node, wasLeader, stopping, await TakeSlowestAsync().ConfigureAwait(false))
        {
            FailedWrites = _failures.Count - failedBefore,
        };
    }

    /// <summary>Waits until each writer has completed another write, so that a stalled one counts.</summary>
    /// <returns>The duration of the slowest write since the last call.</returns>
    public async Task<TimeSpan> TakeSlowestAsync()
    {
        long[] before = [.. _completed];
        using CancellationTokenSource limit = new(Patience);
        while (before.Where((count, index) => Volatile.Read(ref _completed[index]) == count).Any())
        {
            await Task.Delay(5, limit.Token).ConfigureAwait(false);
        }

        lock (_lock)
        {
            (TimeSpan slowest, _slowest) = (_slowest, TimeSpan.Zero);
            return slowest;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _writing.ConfigureAwait(false);
        _stop.Dispose();
        _observer.Dispose();
    }

    private async Task CatchUpAsync(int node)
    {
        using CancellationTokenSource limit = new(Patience);
        int leader = await _observer.WaitForLeaderAsync(Patience).ConfigureAwait(false);
        long? target = null;
        while (!((await _observer.ViewAsync(node).ConfigureAwait(false))?.AppliedIndex >= target))
        {
            target ??= (await _observer.ViewAsync(leader).ConfigureAwait(false))?.CommitIndex;
            await Task.Delay(20, limit.Token).ConfigureAwait(false);
        }
    }

    private async Task WriteAsync(RemoteKeyValueStore store, int valueBytes, int writer)
    {
        byte[] value = new byte[valueBytes];
        for (long i = 0; !_stop.IsCancellationRequested; i++)
        {
            byte[] key = BitConverter.GetBytes(((long)writer << 32) | (i % 100));
            long began = Stopwatch.GetTimestamp();
            KeyValueWriteResult result = await store.TryPutAsync(key, value).ConfigureAwait(false);
            TimeSpan took = Stopwatch.GetElapsedTime(began);
            if (result.Outcome != WriteOutcome.Committed)
            {
                _failures.Enqueue(
                    $"{DateTime.UtcNow:O} writer {writer}: {result.Outcome} ({result.Reason}) from node {result.Node} "
                    + $"after {took}");
            }

            lock (_lock)
            {
                _slowest = took > _slowest ? took : _slowest;
                _completed[writer]++;
            }

            if (_isNodeDown)
            {
                await Task.Delay(DowntimePause).ConfigureAwait(false);
            }
        }
    }
}

/// <summary>One restart.</summary>
/// <param name="Node">The node.</param>
/// <param name="WasLeader">Whether it led when it got the signal.</param>
/// <param name="WhileStopping">The slowest write until its process had exited.</param>
/// <param name="WhileStarting">The slowest write from then on.</param>
public sealed record NodeRestart(int Node, bool WasLeader, TimeSpan WhileStopping, TimeSpan WhileStarting)
{
    /// <summary>Gets how many writes did not commit meanwhile.</summary>
    public int FailedWrites { get; init; }
}
