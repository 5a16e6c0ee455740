using System.CommandLine;
using System.Diagnostics;
using System.Text.Json;
using KvProcesses.Workloads;
using Replication.Load.Parts;
using Replication.Load.Standby;

namespace Replication.Load.Page;

/// <summary>Runs a part in a process of its own, so that one that fails or hangs leaves no servers or data.</summary>
internal static class PartProcess
{
    private const string ResultFile = "result.json";
    private const string TmpfsPart = "large-records-tmpfs";

    public static OrderedDictionary<string, Func<PartRun, Task>> Parts { get; } = new()
    {
        ["latency"] = LatencyPart.RunAsync,
        ["distant-scan"] = DistantClientParts.ScanAsync,
        ["distant-producer"] = DistantClientParts.ProducerAsync,
        ["distant-watch"] = DistantClientParts.WatchAsync,
        ["distant-link"] = LinkPart.RunAsync,
        [CopiedData.Store.Name] = run => StandbyPart.RunAsync(run, CopiedData.Store),
        [CopiedData.Log.Name] = run => StandbyPart.RunAsync(run, CopiedData.Log),
        [CopiedData.Json.Name] = run => StandbyPart.RunAsync(run, CopiedData.Json),
        ["cold"] = BaselineParts.ColdAsync,
        ["write-memory"] = BaselineParts.WriteMemoryAsync,
        ["release"] = BaselineParts.LoopbackAsync,
        ["puts"] = StoreParts.PutsAsync,
        ["pipelined"] = StoreParts.PipelinedAsync,
        ["reads"] = StoreParts.ReadsAsync,
        ["watches"] = StoreParts.WatchesAsync,
        ["etcd-api"] = EtcdApiPart.RunAsync,
        ["start"] = StartParts.FifthSecondAsync,
        ["shell"] = StartParts.ShellAsync,
        ["failover"] = StartParts.FailoverAsync,
        ["streams"] = StreamParts.SmallRecordsAsync,
        ["large-records"] = run => LargeRecordsPart.RunAsync(run, LargeRecordsPart.Media[0].Figure),
        [TmpfsPart] = run => LargeRecordsPart.RunAsync(run, LargeRecordsPart.Media[1].Figure),
        ["import"] = ImportPart.RunAsync,
        ["embedded"] = EmbeddedPart.RunAsync,
        ["variants"] = StoreParts.VariantsAsync,
        ["idle-watchers"] = WatcherParts.IdleAsync,
        ["new-watchers"] = WatcherParts.NewAsync,
        ["encryption"] = StoreParts.EncryptionAsync,
        ["size"] = SizePart.RunAsync,
        ["scale-out"] = ScaleOutPart.RunAsync,
    };

    public static Command Define()
    {
        Argument<string> name = new("name");
        Argument<string> tool = new("tool");
        Argument<string> baseline = new("baseline");
        Argument<string> folder = new("folder");
        Argument<bool> smoke = new("smoke");
        Argument<string> only = new("only");
        Command command = new("part") { name, tool, baseline, folder, smoke, only };
        command.Hidden = true;
        command.SetAction(line => MeasureAsync(line.GetRequiredValue(name), new PartRun(line.GetRequiredValue(tool),
            line.GetRequiredValue(baseline), line.GetRequiredValue(folder), line.GetValue(smoke))
        {
            Only = line.GetRequiredValue(only),
        }));
        return command;
    }

    /// <returns>Null if the part failed, or was stopped.</returns>
    public static async Task<PartResult?> RunAsync(
        string name, string tool, string baseline, bool isSmoke, string only, CancellationToken stop)
    {
        string parent = name == TmpfsPart ? "/dev/shm" : Path.GetTempPath();
        string folder = Directory.CreateDirectory(Path.Combine(parent, $"replication-page-{Guid.NewGuid()}")).FullName;
        try
        {
            return await RunAsync([name, tool, baseline, folder, $"{isSmoke}", only], name, folder, stop);
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private static async Task<PartResult?> RunAsync(
        string[] arguments, string name, string folder, CancellationToken stop)
    {
        using Process part = Process.Start("dotnet", [typeof(PartProcess).Assembly.Location, "part", .. arguments]);
        await part.WaitForExitAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!part.HasExited)
        {
            Console.WriteLine($"{name} was interrupted or reached its time limit.");
            part.Kill(entireProcessTree: true);

            // Its servers are not children of this process, so their end cannot be awaited.
            await Task.Delay(1000, CancellationToken.None);
            return null;
        }

        return part.ExitCode != 0 ? null : JsonSerializer.Deserialize<PartResult>(
            await File.ReadAllTextAsync(Path.Combine(folder, ResultFile), CancellationToken.None));
    }

    private static async Task<int> MeasureAsync(string name, PartRun run)
    {
        try
        {
            StealTime before = StealTime.Read();
            run.Record("flush-ms", Machine.FlushMilliseconds());
            await Parts[name](run);
            PartResult result = new("", StealTime.Read().ShareSince(before), run.Samples) { Versions = run.Versions };
            await File.WriteAllTextAsync(Path.Combine(run.Folder, ResultFile), JsonSerializer.Serialize(result));
            return 0;
        }
        catch (Exception e)
        {
            await Console.Error.WriteLineAsync($"{name} failed: {e}");
            return 1;
        }
        finally
        {
            await run.StopAllAsync();
        }
    }
}
