using System.Globalization;
using Microsoft.Win32.SafeHandles;
using Replication.Load.Streams;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Appends batches of about 1 MB to this commit, to the last release, and to three plain files.</summary>
internal static class LargeRecordsPart
{
    private const int BatchKiB = 960;
    private const int InFlight = 4;
    private const string LogName = "events";

    public static int[] SizesKiB { get; } = [1, 4, 16, 256];

    /// <summary>Gets where the data is written: to the disk, or to tmpfs.</summary>
    public static (string Figure, string Label)[] Media { get; } = [("large", ""), ("tmpfs", " on tmpfs")];

    public static async Task RunAsync(PartRun run, string medium)
    {
        foreach (int size in run.Cases(SizesKiB, size => $"{size}"))
        {
            ReadOnlyMemory<byte>[] records =
                [.. Enumerable.Range(0, BatchKiB / size).Select(number => Records.At(number, size << 10))];
            (string Name, ReplicationSystem System)[] systems = await run.StartWithBaselineAsync("--logs", LogName);
            using Target own = await Target.ConnectAsync(systems[0], LogName, records);
            using Target last = await Target.ConnectAsync(systems[1], LogName, records);
            await CompareAsync(run, $"{medium}-{size}", records, own, last);

            // The data of one size takes about 5 GB.
            await run.StopAllAsync();
            Array.ForEach(Directory.GetFiles(run.Folder), File.Delete);
        }
    }

    private static async Task CompareAsync(
        PartRun run, string figure, ReadOnlyMemory<byte>[] records, params Target[] targets)
    {
        int batches = run.Count(150);
        byte[] joined = [.. records.SelectMany(record => record.ToArray())];
        double bytes = (double)batches * joined.Length;
        foreach (Target target in targets)
        {
            await target.AppendAsync(run.Count(50));
        }

        foreach (Target? target in run.InTurn<Target?>(3, [.. targets, null]))
        {
            if (target is null)
            {
                await run.MeasureAsync($"{figure}/files", bytes / 1e6, () => WriteFilesAsync(run, joined, batches));
                continue;
            }

            long[] before = target.WrittenBytes();
            await run.MeasureAsync($"{figure}/{target.Name}", bytes / 1e6, () => target.AppendAsync(batches));
            run.Record(
                $"{figure}-written/{target.Name}",
                target.WrittenBytes().Zip(before, (after, first) => after - first).Max() / bytes);
        }

        await targets[0].VerifyAsync();
    }

    private static async Task WriteFilesAsync(PartRun run, byte[] batch, int batches)
    {
        await Task.WhenAll(Enumerable.Range(0, 3)
            .Select(_ => Task.Factory.StartNew(Write, TaskCreationOptions.LongRunning)));

        void Write()
        {
            using SafeFileHandle file =
                File.OpenHandle(Path.Combine(run.Folder, $"{Guid.NewGuid()}"), FileMode.CreateNew, FileAccess.Write);
            for (long i = 0; i < batches; i++)
            {
                RandomAccess.Write(file, batch, i * batch.Length);
                RandomAccess.FlushToDisk(file);
            }
        }
    }

    private sealed class Target(
        string name, ReplicationSystem system, ReplicationClient client, string log, LogMessage[] batch) : IDisposable
    {
        private readonly RemoteReplicatedLog _log = client.ReplicatedLog(log);
        private long _appended;

        public string Name => name;

        public static async Task<Target> ConnectAsync(
            (string Name, ReplicationSystem System) to, string log, ReadOnlyMemory<byte>[] records)
        {
            ReplicationClient client = new(
                new() { Endpoints = { await to.System.LeaderAsync(log) }, CallTimeout = TimeSpan.FromMinutes(1) });
            return new(to.Name, to.System, client, log, [.. records.Select(record => new LogMessage(record))]);
        }

        public Task AppendAsync(int batches)
        {
            _appended += batches * batch.Length;
            return Parallel.ForAsync(0, batches, new ParallelOptions { MaxDegreeOfParallelism = InFlight },
                async (_, token) =>
                    (await _log.TryAppendBatchAsync(batch, cancellationToken: token)).EnsureCommitted());
        }

        /// <summary>Gets what each node has sent to the disk, as Linux counts it.</summary>
        public long[] WrittenBytes() =>
        [
            .. from node in system.Nodes
               from line in File.ReadLines($"/proc/{node.ProcessId}/io")
               where line.StartsWith("write_bytes:", StringComparison.Ordinal)
               select long.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture),
        ];

        public async Task VerifyAsync()
        {
            long read = 0;
            await foreach (LogRecord record in _log.ReadAsync(1))
            {
                Records.Verify(read++ % batch.Length, batch[0].Value.Length, record.Value.Span);
            }

            PartRun.Require(read == _appended, $"The log has {read} records instead of {_appended}.");
        }

        public void Dispose() => client.Dispose();
    }
}
