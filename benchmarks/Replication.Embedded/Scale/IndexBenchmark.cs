using System.Diagnostics;
using System.Text;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Replication.Embedded.Scale;

/// <summary>Measures what indexes cost writers, and how builds and lookups depend on the size of a collection.
/// </summary>
/// <remarks>Items have about 200 bytes. The 20 items of a user lie far apart, and every put changes each indexed
/// member, so these are the costly cases.</remarks>
internal static class IndexBenchmark
{
    private const int PageItems = 20;
    private const int Lookups = 5000;
    private const int Writers = 256;

    private static readonly IndexDefinition Email =
        new("0", "email", [new("email", IndexMemberType.String) { IgnoreCase = true }], isUnique: true);

    private static readonly IndexDefinition ByUser =
        new("0", "by-user", [new("user", IndexMemberType.String), new("at", IndexMemberType.Time)]);

    /// <summary>Alternates between a store without indexes and one with two, on three servers.</summary>
    public static async Task WritesAsync(ScaleRun run, int count, int seconds)
    {
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(
            new() { Directory = run.Folder, Assembly = run.Node, Options = ["--stores", "plain,indexed"] });
        await cluster.StartAllAsync();
        using ReplicationClient client = ScaleRun.Connect(cluster);
        RemoteKeyValueStore[] stores = [client.KeyValueStore("plain"), client.KeyValueStore("indexed")];
        await BuildAsync(stores[1], Email, run.Token);
        await BuildAsync(stores[1], ByUser, run.Token);

        // The first pass of each warms up.
        List<double>[] rates = [[], []];
        for (int pass = 0; pass < 8; pass++)
        {
            rates[pass % 2].Add(await PutAsync(stores[pass % 2], count, Pause(seconds, run)));
            await Console.Error.WriteLineAsync($"{stores[pass % 2].Name}: {rates[pass % 2][^1]:N0} puts/s");
        }

        (double plain, double indexed) = (Median(rates[0].Skip(1)), Median(rates[1].Skip(1)));
        Console.WriteLine("| Items | Puts/s without indexes | With two | Share |");
        Console.WriteLine("| ---: | ---: | ---: | ---: |");
        Console.WriteLine($"| {count:N0} | {plain:N0} | {indexed:N0} | {100 * indexed / plain:N0}% |");
    }

    /// <summary>Adds an index to a small and to a large collection under writes, and then reads pages of it.</summary>
    public static async Task BuildsAsync(ScaleRun run, int count, int seconds)
    {
        Console.WriteLine("| Items | Build | Puts/s before | Meanwhile | Peak resident | Lookup, median | 99% |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach ((int part, int items) in ((int[])[count / 100, count]).Index())
        {
            ScaleRun own = run with { Folder = Directory.CreateDirectory($"{run.Folder}/{part}").FullName };
            await own.WithServerAsync((store, node) => MeasureAsync(own, store, node, items, seconds));
        }
    }

    private static async Task MeasureAsync(
        ScaleRun run, RemoteKeyValueStore store, Process node, int count, int seconds)
    {
        await KeysBenchmark.FillAsync(run, store, node, count, isRandom: false, number => Item(number, count, 0));
        await PutAsync(store, count, Pause(seconds, run));
        double before = await PutAsync(store, count, Pause(seconds, run));
        Stopwatch clock = Stopwatch.StartNew();
        double during = await PutAsync(store, count, BuildAsync(store, ByUser, run.Token));
        TimeSpan build = clock.Elapsed;

        // Compaction and compilation end meanwhile.
        await Pause(3 * seconds, run);
        await LookUpAsync(store, count, run.Token);
        double[] times = await LookUpAsync(store, count, run.Token);
        node.Refresh();
        Console.WriteLine(
            $"| {count:N0} | {build.TotalSeconds:N1} s | {before:N0} | {during:N0} "
            + $"| {node.PeakWorkingSet64 >> 20:N0} MiB | {times[Lookups / 2]:N0} µs "
            + $"| {times[Lookups * 99 / 100]:N0} µs |");
        ScaleRun.Require(node.PeakWorkingSet64 <= run.LimitBytes, "The node exceeded its memory limit.");
    }

    private static byte[] Item(long number, int count, int version)
    {
        ulong noise = SplitMix64.Mix((ulong)(number + ((long)version << 32)));
        DateTime at = DateTime.UnixEpoch.AddSeconds(version);
        long user = number % (count / PageItems);
        string note = Convert.ToBase64String(ScaleData.Value(number, version), 0, 84);
        return Encoding.UTF8.GetBytes(
            $$"""{"user":"u{{user}}","email":"{{noise:x16}}@example.org","at":"{{at:s}}Z","note":"{{note}}"}""");
    }

    private static Task Pause(int seconds, ScaleRun run) => Task.Delay(TimeSpan.FromSeconds(seconds), run.Token);

    private static double Median(IEnumerable<double> values) => values.Order().ElementAt(values.Count() / 2);

    private static async Task BuildAsync(RemoteKeyValueStore store, IndexDefinition index, CancellationToken token)
    {
        await store.CreateIndexAsync(index, token);
        while (!(await store.ListIndexesAsync(default, token)).Indexes.All(each => each.IsEnforced))
        {
            await Task.Delay(100, token);
        }
    }

    private static Task<double> PutAsync(RemoteKeyValueStore store, int count, Task until) =>
        ScaleRun.OverwriteAsync(store, count, Writers, (number, version) => Item(number, count, version), until);

    private static async Task<double[]> LookUpAsync(RemoteKeyValueStore store, int count, CancellationToken token)
    {
        double[] times = new double[Lookups];
        for (int i = 0; i < times.Length; i++)
        {
            IndexQuery query = new(ByUser) { Match = [$"\"u{Random.Shared.Next(count / PageItems)}\""] };
            long start = Stopwatch.GetTimestamp();
            KeyValuePage page = await store.ReadIndexAsync(query, default, token);
            times[i] = Stopwatch.GetElapsedTime(start).TotalMicroseconds;
            ScaleRun.Require(page.Items.Count == PageItems, $"A lookup found {page.Items.Count} items.");
        }

        Array.Sort(times);
        return times;
    }
}
