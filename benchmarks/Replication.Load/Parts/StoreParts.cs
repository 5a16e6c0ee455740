using Replication.Hosting;
using Replication.Load.Measuring;
using Replication.Load.Scenarios;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>The parts that measure the steady throughput of a store.</summary>
internal static class StoreParts
{
    public static readonly Workload Puts = new(StoreCall.Put, new(256, 0), 256);
    public static readonly Workload Pipelined = Puts with { Clients = new(256, 4) };
    public static readonly Workload Gets = Puts with { Operation = StoreCall.Get, MustFind = true };

    /// <summary>The numbers of clients in the latency chart.</summary>
    public static readonly int[] Curve = [1, 16, 64, 256];

    public static async Task PutsAsync(PartRun run)
    {
        Func<string, Workload, Subject[]> both = await StartBothAsync(run, fill: true);
        await run.WarmUpAsync(6, both("warm-up", Puts));
        foreach (int clients in Curve)
        {
            await run.CompareAsync(passes: clients is 1 or 256 ? 5 : 3, seconds: clients == 256 ? 2.5 : 1,
                both($"put-{clients}", Puts with { Clients = new(clients, 0) }));
        }
    }

    public static async Task PipelinedAsync(PartRun run)
    {
        // The first and the last run twice in a row, so the two builds stand between them.
        (string Name, ILoadedSystem System)[] systems =
        [
            ("etcd", await run.StartEtcdAsync()), .. await run.StartWithBaselineAsync(),
            ("valkey", await run.StartValkeyAsync()),
        ];
        foreach ((_, ILoadedSystem system) in systems)
        {
            await Scenario.FillAsync(system, "key", run.Options.PutKeys, Puts.ValueBytes, batchSize: 64);
        }

        Subject[] subjects = [.. systems.Select(each => new Subject($"pipelined/{each.Name}", each.System, Pipelined))];
        await run.WarmUpAsync(4, subjects);
        await run.CompareAsync(passes: 5, seconds: 2.5, subjects);
    }

    public static async Task ReadsAsync(PartRun run)
    {
        Func<string, Workload, Subject[]> both = await StartBothAsync(run, fill: true);
        Subject[] gets = both("get", Gets);
        Subject[] scans = both("scan", Gets with { Operation = StoreCall.Scan });
        await run.WarmUpAsync(4, [.. gets, .. scans]);
        await run.CompareAsync(passes: 5, seconds: 1.5, gets);
        await run.CompareAsync(passes: 5, seconds: 1.5, scans);
    }

    public static async Task WatchesAsync(PartRun run)
    {
        Func<string, Workload, Subject[]> both = await StartBothAsync(run, fill: false);
        Subject[] watches = both("watch", Puts with { Operation = StoreCall.Watch, Clients = new(1, 0) });
        await run.WarmUpAsync(10, watches);
        await run.CompareAsync(passes: 5, seconds: 1.5, watches);
    }

    /// <summary>Compares nodes that encrypt their files with plain ones.</summary>
    public static async Task EncryptionAsync(PartRun run)
    {
        string key = Path.Combine(Directory.CreateDirectory(run.Folder).FullName, $"{Guid.NewGuid()}.key");
        ReplicationSystem encrypted = await run.StartReplicationAsync("--encryption-key", KeyFile.Create(key).Path);
        ReplicationSystem plain = await run.StartReplicationAsync();
        await Scenario.FillAsync(encrypted, "key", run.Options.PutKeys, Puts.ValueBytes, batchSize: 64);
        await Scenario.FillAsync(plain, "key", run.Options.PutKeys, Puts.ValueBytes, batchSize: 64);
        foreach ((string name, Workload load) in new[] { ("put", Puts), ("get", Gets) })
        {
            Subject[] both = [new($"encryption/{name}", encrypted, load), new($"encryption/plain-{name}", plain, load)];
            await run.WarmUpAsync(3, both);
            await run.CompareAsync(passes: 5, seconds: 2, both);
        }
    }

    /// <summary>Compares TLS and the portable build with a plain native cluster.</summary>
    public static async Task VariantsAsync(PartRun run)
    {
        string assembly = Path.Combine(AppContext.BaseDirectory, "Replication.Cli.dll");
        Subject portable =
            new("variant/portable", await run.StartAsync(new ReplicationSystem(run.Options, assembly)), Puts);
        await run.WarmUpAsync(35, portable);
        Subject plain = new("variant/plain", await run.StartReplicationAsync(), Puts);
        Subject tls = new("variant/tls", await run.StartAsync(new TlsSystem(run.Options, run.Tool)), Puts);
        await run.WarmUpAsync(8, plain, tls);
        await run.CompareAsync(passes: 5, seconds: 2, tls, plain, portable);
    }

    private static async Task<Func<string, Workload, Subject[]>> StartBothAsync(PartRun run, bool fill)
    {
        ILoadedSystem[] systems = [await run.StartReplicationAsync(), await run.StartEtcdAsync()];
        foreach (ILoadedSystem system in fill ? systems : [])
        {
            await Scenario.FillAsync(system, "key", run.Options.PutKeys, Puts.ValueBytes, batchSize: 64);
        }

        return (name, load) => [new($"{name}/replication", systems[0], load), new($"{name}/etcd", systems[1], load)];
    }
}
