using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Replication.Recovery;

/// <summary>Measures failed writes and write pauses while each node restarts in turn.</summary>
internal static class RollingRestartReport
{
    private const int Writers = 16;
    private const int ValueBytes = 256;
    private const int TargetMilliseconds = 100;
    private static readonly TimeSpan WarmUp = TimeSpan.FromSeconds(5);

    // The time that docs/operate/running.md asks for between restarts.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2);

    public static async Task PrintAsync(string node, int rounds)
    {
        using TemporaryDirectory directory = new("replication-rolling-restart");
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory.Path,
            Assembly = node,
            Options = ["--log-level", "Warning"],
        });
        await cluster.StartAllAsync();
        using ClusterClient client = new(cluster);
        await client.WaitForLeaderAsync(TimeSpan.FromMinutes(1));
        await using RollingRestart load = new(cluster, [.. Enumerable.Repeat((client.Store, ValueBytes), Writers)]);
        await Task.Delay(WarmUp);
        await load.TakeSlowestAsync();
        await Task.Delay(SettleTime);
        TimeSpan undisturbed = await load.TakeSlowestAsync();

        List<NodeRestart> restarts = [];
        for (int round = 0; round < rounds; round++)
        {
            foreach (int id in cluster.NodeIds)
            {
                restarts.Add(await load.RestartAsync(id, SettleTime));
            }
        }

        double[] pauses = [.. restarts.Select(PauseOf).Order()];
        Console.WriteLine($"{restarts.Count} restarts of three nodes. {Writers} writers put {ValueBytes} bytes through "
            + "one ReplicationClient with default options. A pause is the duration of the slowest write.");
        Console.WriteLine($"Failed writes: {load.Failures.Count:N0} of {load.Writes:N0} (target 0).");
        Console.WriteLine($"Pause per restart: median {pauses[pauses.Length / 2]:N0} ms, longest {pauses[^1]:N0} ms "
            + $"(target {TargetMilliseconds} ms). Without a restart: {undisturbed.TotalMilliseconds:N0} ms.");
        foreach (IGrouping<(int Node, bool WasLeader), NodeRestart> same in
            restarts.GroupBy(restart => (restart.Node, restart.WasLeader)).OrderBy(same => same.Key))
        {
            Console.WriteLine($"Node {same.Key.Node} as {(same.Key.WasLeader ? "leader" : "follower")}, "
                + $"{same.Count()} times: at most {same.Max(r => r.WhileStopping).TotalMilliseconds:N0} ms while it "
                + $"stopped, {same.Max(r => r.WhileStarting).TotalMilliseconds:N0} ms while it started.");
        }
    }

    private static double PauseOf(NodeRestart restart) =>
        Math.Max(restart.WhileStopping.TotalMilliseconds, restart.WhileStarting.TotalMilliseconds);
}
