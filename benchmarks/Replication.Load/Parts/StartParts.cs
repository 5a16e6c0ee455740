using System.Diagnostics;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts that time a start: of a cluster, of the tool, and of a new leader.</summary>
internal static class StartParts
{
    private static readonly string[] Systems = ["replication", "etcd"];

    public static async Task FifthSecondAsync(PartRun run)
    {
        // Only the servers are meant to be cold.
        foreach (string name in Systems)
        {
            await run.WarmUpAsync(7, new Subject(name, await StartAsync(run, name), StoreParts.Puts));
            await run.StopAllAsync();
        }

        foreach (string name in run.InTurn(3, Systems))
        {
            IElectedSystem system = await StartAsync(run, name);
            using Process first = Process.GetProcessById(system.Nodes.First().ProcessId);
            TimeSpan left = first.StartTime.AddSeconds(4) - DateTime.Now;
            Subject subject = new($"start/{name}", system, StoreParts.Puts);
            PartRun.Require(left > TimeSpan.Zero || run.IsSmoke, $"{name} had no leader after four seconds.");
            run.Record(subject.Figure, await run.LoadAsync(subject, new(Math.Max(0, left.Ticks)), run.Seconds(1)));
            await run.StopAllAsync();
        }
    }

    public static async Task ShellAsync(PartRun run)
    {
        (string Name, string Program, Uri Leader)[] tools =
        [
            ("replication", run.Tool, await (await run.StartReplicationAsync()).LeaderAsync()),
            ("etcd", "etcdctl", (await (await run.StartEtcdAsync()).WaitForLeaderAsync()).ClientAddress),
        ];
        string value = $"{Guid.NewGuid()}";
        foreach ((_, string program, Uri leader) in tools)
        {
            await ServerProcess.RunAsync(program, "put", "key", value, "--endpoints", leader.Authority);
        }

        foreach ((string name, string program, Uri leader) in run.InTurn(21, tools))
        {
            Stopwatch clock = Stopwatch.StartNew();
            string output = await ServerProcess.RunAsync(program, "get", "key", "--endpoints", leader.Authority);
            run.Record($"shell/{name}", clock.Elapsed.TotalMilliseconds);
            PartRun.Require(output.Contains(value, StringComparison.Ordinal), $"{program} printed '{output}'.");
        }
    }

    public static async Task FailoverAsync(PartRun run)
    {
        foreach (string name in Systems)
        {
            IElectedSystem system = await StartAsync(run, name);
            for (int kill = 0; kill < run.Count(5); kill++)
            {
                FailoverResult result = await new FailoverMeasurement(system, clients: 16).RunAsync();
                run.Record($"failover/{name}", result.OutageMilliseconds);
            }

            await run.StopAllAsync();
        }
    }

    private static async Task<IElectedSystem> StartAsync(PartRun run, string name) =>
        name == "etcd" ? await run.StartEtcdAsync() : await run.StartReplicationAsync();
}
