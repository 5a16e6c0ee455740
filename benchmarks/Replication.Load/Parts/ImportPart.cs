using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Load.Streams;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Compares <c>replication import</c> with batched puts of the same records, each into a new cluster.
/// </summary>
internal static class ImportPart
{
    private const int BatchRecords = 1000;

    public static async Task RunAsync(PartRun run)
    {
        int count = run.Count(1_000_000);
        run.Record("import/records", count);
        await MeasureAsync(run, count / 5, memoryFigure: null);
        await MeasureAsync(run, count / 5, "import/memory-fifth");
        foreach (bool usesTool in run.InTurn(2, true, false))
        {
            double rate = await MeasureAsync(run, count, usesTool ? "import/memory" : null);
            run.Record(usesTool ? "import/tool" : "import/batches", rate);
        }
    }

    /// <param name="memoryFigure">The name for the tool's peak memory; null to use batched puts instead.</param>
    private static async Task<double> MeasureAsync(PartRun run, int count, string? memoryFigure)
    {
        Uri leader = await (await run.StartReplicationAsync()).LeaderAsync();
        using ReplicationClient client = new(new() { Endpoints = { leader }, CallTimeout = TimeSpan.FromMinutes(1) });
        RemoteKeyValueStore store = client.KeyValueStore(ClusterClient.Group);
        TimeSpan time = await (memoryFigure is null
            ? PutAsync(store, count)
            : ImportAsync(run, leader, count, memoryFigure));
        long stored = await store.CountAsync(KeyRange.Prefix("key"));
        PartRun.Require(stored == count, $"The store has {stored} keys instead of {count}.");
        await Task.WhenAll(Enumerable.Range(0, 200).Select(_ => Random.Shared.Next(count)).Select(async number =>
        {
            KeyValueReadResult read = await store.GetAsync(Encoding.ASCII.GetBytes(Key(number)));
            PartRun.Require(Ascii.Equals(read.Value.Span, Value(number)), $"{Key(number)} has the wrong value.");
        }));
        await run.StopAllAsync();
        return count / time.TotalSeconds;
    }

    private static async Task<TimeSpan> PutAsync(RemoteKeyValueStore store, int count)
    {
        KeyValueBatch[] batches = [.. Enumerable.Range(0, count).Chunk(BatchRecords).Select(numbers =>
            numbers.Aggregate(new KeyValueBatch(BatchRecords), (batch, number) =>
                batch.Put(Encoding.ASCII.GetBytes(Key(number)), Encoding.ASCII.GetBytes(Value(number)))))];
        Stopwatch clock = Stopwatch.StartNew();
        await Parallel.ForEachAsync(batches, new ParallelOptions { MaxDegreeOfParallelism = 4 },
            async (batch, token) => (await store.TryWriteAsync(batch, cancellationToken: token)).EnsureCommitted());
        return clock.Elapsed;
    }

    private static async Task<TimeSpan> ImportAsync(PartRun run, Uri leader, int count, string memoryFigure)
    {
        string file = Path.Combine(run.Folder, $"{Guid.NewGuid()}.jsonl");
        string peak = Path.Combine(run.Folder, "peak");
        File.WriteAllLines(
            file, Enumerable.Range(0, count).Select(n => $$"""{"key":"{{Key(n)}}","value":"{{Value(n)}}"}"""));
        await ServerProcess.RunAsync("sync", file);
        ProcessStartInfo timed = KvNodeProgram.Prepare(
            ["import", file, "--endpoints", leader.Authority], ["time", "-f", "%M", "-o", peak], run.Tool);
        Stopwatch clock = Stopwatch.StartNew();
        await ServerProcess.RunAsync(timed.FileName, [.. timed.ArgumentList]);
        clock.Stop();
        run.Record(memoryFigure, double.Parse(await File.ReadAllTextAsync(peak), CultureInfo.InvariantCulture) / 1024);
        return clock.Elapsed;
    }

    private static string Key(int number) => $"key{number:d8}";

    private static string Value(int number) => Convert.ToBase64String(Records.At(number, 75).Span);
}
