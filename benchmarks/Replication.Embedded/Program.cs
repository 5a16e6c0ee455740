using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using KvProcesses.Workloads;
using Replication.Embedded;
using Replication.Embedded.Federated;
using Replication.Embedded.Scale;
using Replication.Kv;
using Replication.Tooling;

const string InlineCompletions = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";

// As in KvNode: what a socket received is handled by the thread that waits for sockets.
Environment.SetEnvironmentVariable(InlineCompletions, Environment.GetEnvironmentVariable(InlineCompletions) ?? "1");
TimeSpan duration = TimeSpan.FromSeconds(5);
Command memory = new("memory", "Proposes to three nodes in this process, without disk, network or store.");
memory.SetAction(_ => InMemoryAsync());
Command idle = new("idle", "Measures the resources that an idle node uses.")
{
    new Argument<int>("count") { Description = "Groups on the node." },
};
idle.SetAction(line => IdleAsync(line.GetValue<int>("count")));
Option<int> percent = Symbols.Number("--percent", "Scales the length of each phase.", 1, 1000, 100);
Command federation = new("federation", "Measures a federated reader over remote clusters.") { percent };
federation.SetAction(line => FederationBenchmark.RunAsync(TimeSpan.FromSeconds(5) * line.GetValue(percent) / 100));
Command policy = new("policy", "Measures the throughput that an access policy costs a cluster.") { percent };
policy.SetAction(line => PolicyBenchmark.RunAsync(TimeSpan.FromSeconds(1) * line.GetValue(percent) / 100));
Command log = new("log", "Compares the record log with a plain file on the same disk.") { percent };
log.SetAction(line => LogBenchmark.Run(TimeSpan.FromSeconds(0.5) * line.GetValue(percent) / 100));
Command web = new("web", "Measures a store inside an ASP.NET Core service with default runtime settings.")
{
    new Argument<string>("directory") { Description = "A build of samples/WebService." },
    percent,
};
web.SetAction(line => WebServiceBenchmark.RunAsync(
    line.GetRequiredValue<string>("directory"), TimeSpan.FromSeconds(8) * line.GetValue(percent) / 100));
RootCommand command = new("Measures embedded callers, with no client protocol in the way.")
{
    Symbols.NumberArgument("seconds", "Length of each load (default: 5).", min: 0),
    Symbols.NumberArgument("groups", "With in-flight: runs only puts on this many groups, three times."),
    Symbols.NumberArgument("in-flight", "Concurrent puts."),
    memory,
    idle,
    federation,
    policy,
    log,
    ScaleCommand.Create(),
    web,
};
command.SetAction(line =>
{
    duration = line.GetValue<int?>("seconds") is { } seconds ? TimeSpan.FromSeconds(seconds) : duration;
    return line.GetValue<int?>("groups") is { } groups && line.GetValue<int?>("in-flight") is { } inFlight
        ? PutsAsync(groups, inFlight)
        : AllLoadsAsync();
});
return CommandRunner.Run(command, args);

static void ShowHeader()
{
    Console.WriteLine(
        "| Load | Groups | In flight | Calls/s | p50 | p99 | CPU per call, this process "
            + "| Allocated | As asked | Steal |");
    Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
}

async Task InMemoryAsync()
{
    ShowHeader();
    await using MemoryCluster cluster = await MemoryCluster.StartAsync();
    await ShowAsync("warm-up", [await cluster.LeaderAsync()], 1024, Loads.Propose(16));
    foreach (int inFlight in (int[])[1, 64, 256, 1024, 1024, 1024, 4096])
    {
        await ShowAsync("propose 16 B", [await cluster.LeaderAsync()], inFlight, Loads.Propose(16));
    }
}

async Task PutsAsync(int count, int inFlight)
{
    ShowHeader();
    await using EmbeddedCluster cluster = await EmbeddedCluster.StartAsync(count);
    Call<KeyValueStore, KeyValueWriteResult> put = Loads.Put(count == 1 ? 256 : 16);

    // Few callers would take many minutes to fill the store.
    await ShowAsync("warm-up", cluster.Stores, inFlight, put, inFlight < 256 ? 0 : Loads.PutsToFill);
    for (int load = 0; load < 3; load++)
    {
        await ShowAsync("put", cluster.Stores, inFlight, put);
    }
}

async Task AllLoadsAsync()
{
    ShowHeader();
    await using (EmbeddedCluster one = await EmbeddedCluster.StartAsync(groups: 1))
    {
        await ShowAsync("warm-up, put 256 B", one.Stores, 256, Loads.Put(256), Loads.PutsToFill);
        foreach (int inFlight in (int[])[1, 64, 256, 1024, 4096])
        {
            await ShowAsync("put 256 B", one.Stores, inFlight, Loads.Put(256));
        }

        int cores = Environment.ProcessorCount;
        await ShowAsync("get, LeaseLinearizable", one.Stores, cores, Loads.Get(ReadConsistency.LeaseLinearizable));
        await ShowAsync("get, Linearizable", one.Stores, 256, Loads.Get(ReadConsistency.Linearizable));
        await ShowAsync("get, ConsistentPrefix", one.Stores, cores, Loads.Get(ReadConsistency.ConsistentPrefix));
    }

    await using (EmbeddedCluster many = await EmbeddedCluster.StartAsync(groups: 48))
    {
        await ShowAsync("warm-up, put 16 B", many.Stores, 4096, Loads.Put(16), Loads.PutsToFill);
        await ShowAsync("put 16 B", many.Stores, 4096, Loads.Put(16));
    }
}

async Task ShowAsync<TTarget, TResult>(
    string name, IReadOnlyList<TTarget> targets, int inFlight, Call<TTarget, TResult> call, int callsMin = 0)
{
    StealTime before = StealTime.Read();
    LoadResult result = await Loads.RunAsync(targets, inFlight, duration, callsMin, call);
    Console.WriteLine(string.Create(CultureInfo.InvariantCulture,
        $"| {name} | {targets.Count} | {inFlight} | {result.PerSecond:N0} "
            + $"| {result.P50.TotalMicroseconds:N0} µs | {result.P99.TotalMicroseconds:N0} µs "
            + $"| {result.ProcessorMicroseconds:N2} µs | {result.AllocatedBytes:N0} B "
            + $"| {result.AsAsked:P1} | {StealTime.Read().ShareSince(before):P0} |"));
}

static async Task IdleAsync(int groups)
{
    long start = Stopwatch.GetTimestamp();
    await using EmbeddedCluster cluster = await EmbeddedCluster.StartAsync(groups, leadsAll: false);
    Console.WriteLine($"{groups} groups have leaders after {Stopwatch.GetElapsedTime(start).TotalSeconds:N0} s.");

    // Until each group has had a slow heartbeat.
    await Task.Delay(TimeSpan.FromSeconds(40));
    GC.Collect();
    TimeSpan before = Environment.CpuUsage.TotalTime;
    long bytesBefore = LoopbackBytes();
    await Task.Delay(TimeSpan.FromSeconds(60));
    double cores = (Environment.CpuUsage.TotalTime - before).TotalSeconds / 60;
    long bytes = (LoopbackBytes() - bytesBefore) / 60;
    Console.WriteLine($"Idle for a minute: {cores:P2} of a core, {GC.GetTotalMemory(true) >> 20} MiB of objects, "
        + $"{Environment.WorkingSet >> 20} MiB resident; {bytes:N0} bytes/s between all three nodes.");
}

// With the headers of TCP and IP, and with whatever else talks on this machine.
static long LoopbackBytes() => NetworkInterface.GetAllNetworkInterfaces()
    .Where(face => face.NetworkInterfaceType == NetworkInterfaceType.Loopback)
    .Sum(face => face.GetIPStatistics().BytesSent);
