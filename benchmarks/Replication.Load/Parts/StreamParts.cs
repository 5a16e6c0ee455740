using Microsoft.Win32.SafeHandles;
using Replication.Grpc;
using Replication.Load.Streams;
using Replication.Log;

namespace Replication.Load.Parts;

/// <summary>The parts that measure a replicated log.</summary>
internal static class StreamParts
{
    private const string LogName = "events";
    private const int LargeBytes = 16 << 10;
    private const int LargeBatch = 60;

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

    public static async Task LargeRecordsAsync(PartRun run)
    {
        using ReplicationClient client = await StartAsync(run);
        RemoteReplicatedLog log = client.ReplicatedLog(LogName);
        int batches = run.Count(200);
        double megabytes = batches * LargeBatch * LargeBytes / 1e6;
        ReadOnlyMemory<byte>[] records = [.. Enumerable.Range(0, LargeBatch).Select(n => Records.At(n, LargeBytes))];
        LogMessage[] batch = [.. records.Select(record => new LogMessage(record))];
        long appended = 0;
        await AppendAsync(run.Count(100));
        foreach (bool isLog in run.InTurn(3, true, false))
        {
            await run.MeasureAsync(isLog ? "large/replication" : "large/files", megabytes, () => isLog
                ? AppendAsync(batches)
                : Task.WhenAll(Enumerable.Range(0, 3).Select(_ =>
                    Task.Factory.StartNew(WriteFile, TaskCreationOptions.LongRunning))));
        }

        long read = 0;
        await foreach (LogRecord record in log.ReadAsync(1))
        {
            Records.Verify(read++ % LargeBatch, LargeBytes, record.Value.Span);
        }

        PartRun.Require(read == appended, $"The log has {read} records instead of {appended}.");

        Task AppendAsync(int count)
        {
            appended += count * LargeBatch;
            return Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 4 },
                async (_, token) => (await log.AppendBatchAsync(batch, cancellationToken: token)).EnsureCommitted());
        }

        void WriteFile()
        {
            using SafeFileHandle file =
                File.OpenHandle(Path.Combine(run.Folder, $"{Guid.NewGuid()}"), FileMode.CreateNew, FileAccess.Write);
            for (long i = 0; i < batches; i++)
            {
                RandomAccess.Write(file, records, i * LargeBatch * LargeBytes);
                RandomAccess.FlushToDisk(file);
            }
        }
    }

    private static async Task<ReplicationClient> StartAsync(PartRun run) => new(new()
    {
        Endpoints = { await (await run.StartReplicationAsync("--logs", LogName)).LeaderAsync() },
        CallTimeout = TimeSpan.FromMinutes(1),
    });
}
