using Replication.Load.Streams;

namespace Replication.Load.Parts;

/// <summary>The parts that measure a replicated log.</summary>
internal static class StreamParts
{
    private const string LogName = "events";

    public static async Task JetStreamAsync(PartRun run)
    {
        using ReplicationClient client = await StartAsync(run);
        await using JetStream jetStream = new();
        await jetStream.StartAsync(run.Folder);
        run.Versions.Add($"NATS {jetStream.Version}");
        EventStream[] streams = [new LogStream(client.ReplicatedLog(LogName)), jetStream];
        int count = run.Count(150_000);
        foreach (EventStream stream in streams)
        {
            await stream.AppendAsync(count);
            await stream.ReplayAsync();
        }

        foreach (EventStream stream in run.InTurn(3, streams))
        {
            await run.MeasureAsync($"append/{stream.Name}", count, () => stream.AppendAsync(count));
        }

        foreach (EventStream stream in run.InTurn(3, streams))
        {
            await run.MeasureAsync($"replay/{stream.Name}", stream.Count, stream.ReplayAsync);
        }
    }

    private static async Task<ReplicationClient> StartAsync(PartRun run) => new(new()
    {
        Endpoints = { await (await run.StartReplicationAsync("--logs", LogName)).LeaderAsync() },
        CallTimeout = TimeSpan.FromMinutes(1),
    });
}
