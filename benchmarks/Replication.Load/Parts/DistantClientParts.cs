using System.Diagnostics;
using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Streams;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts whose client is in another region than the nodes.</summary>
internal static class DistantClientParts
{
    private const double RoundTripMilliseconds = 60;
    private const string Store = "kv";
    private const string Log = "events";

    public static async Task ScanAsync(PartRun run)
    {
        int keys = run.Options.PutKeys;
        (string Name, ReplicationSystem System)[] systems = await run.StartWithBaselineAsync();
        foreach ((_, ReplicationSystem system) in systems)
        {
            await Scenario.FillAsync(system, "key", keys, StoreParts.Puts.ValueBytes, batchSize: 500);
        }

        foreach ((string name, ReplicationSystem system) in run.InTurn(3, systems))
        {
            using ReplicationClient client = await ConnectAsync(system, RoundTripMilliseconds);
            await run.MeasureAsync($"distant-scan/{name}", keys, async () =>
            {
                int read = await client.KeyValueStore(Store).EnumerateAsync("key")
                    .CountAsync(item => item.Value.Length == StoreParts.Puts.ValueBytes);
                PartRun.Require(read == keys, $"{name} returned {read} of {keys} keys.");
            });
        }
    }

    public static async Task ProducerAsync(PartRun run)
    {
        int count = run.Count(300_000);
        (string Name, ReplicationSystem System)[] systems = await run.StartWithBaselineAsync("--logs", Log);
        using ReplicationClient first = await ConnectAsync(systems[0].System, RoundTripMilliseconds, Log);
        using ReplicationClient second = await ConnectAsync(systems[1].System, RoundTripMilliseconds, Log);
        LogStream[] streams = [Open(first), Open(second)];
        await Task.WhenAll(streams.Select(stream => stream.AppendAsync(count / 3)));
        foreach (int index in run.InTurn(3, 0, 1))
        {
            await run.MeasureAsync($"distant-append/{systems[index].Name}", count,
                () => streams[index].AppendAsync(count));
        }

        foreach (((string name, _), LogStream stream) in systems.Zip(streams))
        {
            await run.MeasureAsync($"distant-replay/{name}", stream.Count, stream.ReplayAsync);
        }

        static LogStream Open(ReplicationClient client) => new(client.ReplicatedLog(Log)) { MaxPending = 65_536 };
    }

    /// <summary>Measures how far a watcher of 1% of the keys is behind after puts at the full rate.</summary>
    public static async Task WatchAsync(PartRun run)
    {
        run.Options = PartRun.OptionsFor(100_000);
        const string Watched = "key00000";
        Workload puts = StoreParts.Puts with { Clients = new(256, 4) };
        foreach ((string name, ReplicationSystem system) in run.InTurn(3, await run.StartWithBaselineAsync()))
        {
            using ReplicationClient near = await ConnectAsync(system, 0);
            using ReplicationClient far = await ConnectAsync(system, RoundTripMilliseconds);
            IKeyValueStore store = near.KeyValueStore(Store);
            long from = (await store.PutAsync(Watched, "marker")).Revision;
            Task<int> received = CountAsync(far.KeyValueStore(Store), from);
            run.Record($"distant-watch/{name}/puts",
                await run.LoadAsync(new Subject("", system, puts), TimeSpan.Zero, run.Seconds(3)));
            await store.DeleteAsync(Watched);
            Stopwatch clock = Stopwatch.StartNew();
            await received;
            run.Record($"distant-watch/{name}", clock.Elapsed.TotalMilliseconds);
            PartRun.Require(await received == await CountAsync(store, from), $"A watcher of {name} missed events.");
        }

        static async Task<int> CountAsync(IKeyValueStore store, long from) =>
            await store.WatchPrefixAsync(Watched, fromRevision: from).TakeWhile(change => !change.IsDelete).CountAsync();
    }

    // Without discovery, the client knows no address that bypasses the delay.
    private static async Task<ReplicationClient> ConnectAsync(
        ReplicationSystem system, double roundTrip, string group = Store)
    {
        Uri leader = system.Injector.Through(await system.LeaderAsync(group), roundTrip);
        ReplicationClient client = new(new() { Endpoints = { leader }, DiscoverMembers = false });
        await client.KeyValueStore(Store).GetAsync(new byte[1], ReadConsistency.ConsistentPrefix);
        return client;
    }
}
