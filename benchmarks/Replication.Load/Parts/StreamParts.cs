using Replication.Load.Streams;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts that measure a replicated log.</summary>
internal static class StreamParts
{
    private const string LogName = "events";

    public static async Task SmallRecordsAsync(PartRun run)
    {
        (string Name, ReplicationSystem System)[] builds = await run.StartWithBaselineAsync("--logs", LogName);
        using ReplicationClient own = await ConnectAsync(builds[0].System);
        using ReplicationClient last = await ConnectAsync(builds[1].System);
        JetStream jetStream = await run.StartAsync(new JetStream());
        run.Versions.Add($"NATS {jetStream.Version}");
        ValkeyStream valkey = new(await run.StartValkeyAsync());

        // The first and the last append twice in a row, so the two builds stand between them.
        EventStream[] replayed =
        [
            jetStream,
            new LogStream(own.ReplicatedLog(LogName)), new LogStream(last.ReplicatedLog(LogName), builds[1].Name),
        ];
        int count = run.Count(400_000);
        foreach (EventStream stream in replayed.Append(valkey))
        {
            await stream.AppendAsync(count);
            await stream.ReplayAsync();
        }

        foreach (EventStream stream in run.InTurn(5, replayed.Append(valkey)))
        {
            await run.MeasureAsync($"append/{stream.Name}", count, () => stream.AppendAsync(count));
        }

        // Valkey reads from memory, so its replay is only a check.
        await valkey.ReplayAsync();
        foreach (EventStream stream in run.InTurn(3, replayed))
        {
            await run.MeasureAsync($"replay/{stream.Name}", stream.Count, stream.ReplayAsync);
        }
    }

    private static async Task<ReplicationClient> ConnectAsync(ReplicationSystem system) =>
        new(new() { Endpoints = { await system.LeaderAsync(LogName) }, CallTimeout = TimeSpan.FromMinutes(1) });
}
