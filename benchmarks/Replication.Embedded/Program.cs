using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using KvProcesses.Workloads;
using Replication.Embedded;
using Replication.Kv;

// Embedded callers: what is left when no client's protocol is in the way. Usage: [seconds of each load, default 5], or
// SECONDS GROUPS IN_FLIGHT: one load of puts, three times, for a profiler or to compare builds; or
// memory: proposals to three nodes within this process, without disk, network and store; or
// idle GROUPS: what a node of so many groups needs while nothing happens.
const string InlineCompletions = "DOTNET_SYSTEM_NET_SOCKETS_INLINE_COMPLETIONS";

// As in KvNode: what a socket received is handled by the thread that waits for sockets.
Environment.SetEnvironmentVariable(InlineCompletions, Environment.GetEnvironmentVariable(InlineCompletions) ?? "1");
if (args is ["idle", var groups])
{
    await IdleAsync(int.Parse(groups, CultureInfo.InvariantCulture));
    return;
}

bool isInMemory = args is ["memory", ..];
TimeSpan duration = TimeSpan.FromSeconds(
    args.Length > 0 && !isInMemory ? int.Parse(args[0], CultureInfo.InvariantCulture) : 5);
Console.WriteLine(
    "| Load | Groups | In flight | Calls/s | p50 | p99 | CPU per call, this process | Allocated | As asked | Steal |");
Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
if (isInMemory)
{
    await using MemoryCluster cluster = await MemoryCluster.StartAsync();
    await ShowAsync("warm-up", [await cluster.LeaderAsync()], 1024, Loads.Propose(16));
    foreach (int inFlight in (int[])[1, 64, 256, 1024, 1024, 1024, 4096])
    {
        await ShowAsync("propose 16 B", [await cluster.LeaderAsync()], inFlight, Loads.Propose(16));
    }

    return;
}

if (args is [_, var groupsOfOne, var inFlightOfOne])
{
    int count = int.Parse(groupsOfOne, CultureInfo.InvariantCulture);
    await using EmbeddedCluster cluster = await EmbeddedCluster.StartAsync(count);
    int inFlight = int.Parse(inFlightOfOne, CultureInfo.InvariantCulture);
    Call<KeyValueStore, KeyValueWriteResult> put = Loads.Put(count == 1 ? 256 : 16);

    // Few callers would take many minutes to fill the store.
    await ShowAsync("warm-up", cluster.Stores, inFlight, put, inFlight < 256 ? 0 : Loads.PutsToFill);
    for (int load = 0; load < 3; load++)
    {
        await ShowAsync("put", cluster.Stores, inFlight, put);
    }

    return;
}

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
