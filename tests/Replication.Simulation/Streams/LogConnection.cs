using Replication.Geo;
using Replication.Simulation.Links;

namespace Replication.Simulation.Streams;

/// <summary>A client's connection to a linked log. It learns of a new primary late, and never returns to an older one.
/// During the faults, requests can arrive long after they timed out, and responses can be lost.</summary>
internal sealed class LogConnection(GeoWorld world)
{
    private Site _site = world.East;

    /// <summary>Draws a fault of the client; never after healing.</summary>
    public bool DrawFault(double probability) => world.Network.FaultRate > 0 && world.Random.Chance(probability);

    public Task DelayAsync(long milliseconds)
    {
        TaskCompletionSource elapsed = new();
        world.After(milliseconds, elapsed.SetResult);
        return elapsed.Task;
    }

    /// <summary>Calls some node. The call is not OK if it threw or timed out.</summary>
    public Task<(bool IsOk, T? Value)> CallAsync<T>(Func<ReplicatedLog, ValueTask<T>> call)
    {
        Site other = _site == world.East ? world.West : world.East;
        if (other.State is { Version: > 0, Role: GeoRole.Primary } && other.State.Epoch >= _site.State.Epoch
            && !DrawFault(0.7))
        {
            _site = other;
        }

        TaskCompletionSource<(bool, T?)> response = new();
        world.After(DrawFault(0.8) ? 400 : 3_000, () => response.TrySetResult(default));
        if (_site.Pick(leaderChance: 0.7) is { } node)
        {
            world.After(DrawDelay(), () => _ = world.RunAsync(node.Process, () => ServeAsync(node)));
        }

        return response.Task;

        async Task ServeAsync(SiteNode server)
        {
            (bool, T?) result = default;
            try
            {
                result = (true, await call(server.Log).ConfigureAwait(false));
            }
            catch (ReplicationException error)
            {
                server.Process.Node.Cluster.Write($"{server.Process.Node.Number} fails a call: {error.Message}");
            }

            world.After(DrawDelay(), () => response.TrySetResult(result));
        }
    }

    private long DrawDelay() => DrawFault(0.03) ? world.Random.LogBetween(200, 3_000) : world.Random.Between(1, 5);
}
