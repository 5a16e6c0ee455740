using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Cli.Runtime;
using Replication.Hosting;
using Replication.TestSupport;
using static Replication.Embedded.Scale.ScaleData;

namespace Replication.Embedded.Scale;

/// <summary>Fills a log and checks every record. The node is embedded, because each append is a call.</summary>
internal static class RecordsBenchmark
{
    private const int InFlight = 8192;

    /// <summary>Runs this command again in a process that has the tool's runtime settings.</summary>
    public static async Task RelaunchAsync()
    {
        string settings = Path.ChangeExtension(KvNodeProgram.Assembly, "runtimeconfig.json");
        using Process child = Process.Start(
            "dotnet", ["exec", "--runtimeconfig", settings, .. Environment.GetCommandLineArgs(), "--in-process"]);
        await child.WaitForExitAsync();
        ScaleRun.Require(child.ExitCode == 0, $"The node's process ended with code {child.ExitCode}.");
    }

    public static async Task RunAsync(ScaleRun run, int count)
    {
        HeapLimit.Apply(run.LimitBytes);
        BackgroundCollections.Start();
        StartupHook.RecordPauses(run.PauseFile);
        IReadOnlyList<int> ports = FreePorts.Take(1);
        await using ReplicaHost host = await EmbeddedHost.StartAsync(run.Folder, ports, index: 0, definition =>
        {
            definition.ReplicatedLogs.Add("log");
            definition.Options.MemoryLimitBytes = run.LimitBytes;
            definition.Options.WriteTimeout = TimeSpan.FromMinutes(5);
        });
        await host.ReadBarrierAsync("log", cancellationToken: run.Token);
        ReplicatedLog log = host.ReplicatedLog("log");
        using Process self = Process.GetCurrentProcess();
        (long appended, long read) = (0, 0);
        Stopwatch clock = Stopwatch.StartNew();
        await run.WatchAsync(Task.Run(AppendAsync), self, () => appended);
        TimeSpan load = clock.Elapsed;
        await run.WatchAsync(Task.Run(ReadAsync), self, () => read);
        ScaleRun.Require(read == count, $"The log has {read} records instead of {count}.");
        run.Report($"{count:N0} records", self, load, read);

        // Calls from one thread keep their order, so each record's position is known beforehand.
        async Task AppendAsync()
        {
            Queue<Task<LogAppendResult>> calls = new(InFlight);
            for (; appended < count; appended++)
            {
                run.Token.ThrowIfCancellationRequested();
                while (calls.Count < Math.Min(InFlight, count - appended))
                {
                    calls.Enqueue(log.TryAppendAsync(Value(appended + calls.Count + 1)).AsTask());
                }

                LogAppendResult result = await calls.Dequeue();
                if (result.Outcome != WriteOutcome.Committed || result.Position != appended + 1)
                {
                    throw new InvalidOperationException($"Append {appended + 1} ended as {result}.");
                }
            }
        }

        async Task ReadAsync()
        {
            await foreach (LogRecord record in log.ReadAsync(1, cancellationToken: run.Token))
            {
                read++;
                if (record.Position != read || !record.Value.Span.SequenceEqual(Value(read)))
                {
                    throw new InvalidOperationException($"Record {read} is wrong.");
                }
            }
        }
    }
}
