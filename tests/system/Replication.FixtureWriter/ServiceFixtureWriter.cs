using System.Buffers.Binary;
using System.Text.Json;
using Replication.Backup;
using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Hosting;
using static Replication.FixtureWriter.Checks;

namespace Replication.FixtureWriter;

/// <summary>Writes the cluster, backups, exports and tokens of a service. It needs release 0.5 or later.</summary>
internal sealed class ServiceFixtureWriter(string live, string output)
{
    private readonly KeyFile _keys =
        KeyFile.Create(Path.Combine(Directory.CreateDirectory(output).FullName, ServiceManifest.KeyFileName));

    public async Task WriteAsync()
    {
        await using FixtureNodes nodes = new(live, minute: 0) { CheckpointLogBytes = 64 << 10 };
        nodes.Initialize(nodes: 3);
        await nodes.StartAsync(1, 2, 3);
        await FixtureService.CreateGroupsAsync(nodes[1], replicas: 3);
        FixtureService service = new(nodes[1]);
        await service.Orders.CreateIndexesAsync();
        await service.WriteAsync(round: 1);
        await service.RelayAsync();
        await service.ConsumeAsync();
        Dictionary<string, string> tokens = await service.SaveTokensAsync();
        await BackUpAsync(nodes[1]);
        await CheckpointAsync(nodes);

        // The events of round 2 stay unhandled, and those of round 3 stay in the outbox.
        nodes.Define = definition => definition.Options.CheckpointLogBytes = 64 << 20;
        await nodes.RestartAsync(1, 2, 3);
        service = new(nodes[1]);
        await service.WriteAsync(round: 2);
        await service.RelayAsync();
        List<string> exported = await ExportAsync(nodes[1]);
        await service.WriteAsync(round: 3);
        await BackUpAsync(nodes[1]);
        Require(await service.CountKeysAsync("_outbox/") > 0 && await service.CountKeysAsync("_handled/") > 0);
        Require((await service.Events.GetInfoAsync()).Consumers.Single().Lag == FixtureService.WritesPerRound);

        List<string>[] contents =
            await Task.WhenAll(nodes.Hosts.Select(host => ReplicaContent.ReadAsync(host, Parts.All)));
        ServiceManifest manifest = new(exported, contents[0], tokens, await service.ResumeAsync(tokens));
        File.WriteAllText(Path.Combine(output, ClusterManifest.FileName), JsonSerializer.Serialize(manifest));
        await KillAsync(nodes);
    }

    // Writes whose conditions fail fill the logs, and leave the tables small.
    private static async Task CheckpointAsync(FixtureNodes nodes)
    {
        byte[] padding = new byte[70_000];
        foreach (IKeyValueStore store in ReplicaContent.StoresOf(nodes[1]))
        {
            await store.CompareAndSetAsync((await store.EnumerateAsync().FirstAsync()).Key, padding, padding);
        }

        foreach (IReplicatedLog log in ReplicaContent.LogsOf(nodes[1]))
        {
            await log.AppendBatchAsync([new(padding)], new() { ExpectedPosition = 1 });
        }

        await Wait.UntilAsync(() => nodes.Hosts.SelectMany(host => host.ListGroups())
            .All(group => group.Status.CheckpointId.Index.Value > 0));
    }

    private async Task BackUpAsync(ReplicaHost host)
    {
        await BackUpAsync("plain", new() { Incremental = true });
        await BackUpAsync("encrypted", new() { Incremental = true, Compress = true, KeyWrapper = _keys });
        await BackUpAsync("omit-history", new() { Incremental = true, OmitHistory = true });

        Task BackUpAsync(string chain, BackupOptions options) =>
            host.BackupAsync(new DirectoryBackupStorage(Path.Combine(output, "backups", chain)), options);
    }

    private async Task<List<string>> ExportAsync(ReplicaHost host)
    {
        string folder = Directory.CreateDirectory(Path.Combine(output, "exports")).FullName;
        await ExportAsync("kv", file => host.OpenStore("kv").ExportAsync(file));
        await ExportAsync("orders", file => host.OpenStore("orders").ExportAsync(file));
        PartitionedStore carts = await host.OpenPartitionedStoreAsync("carts");
        await ExportAsync("carts", file => carts.ExportAsync(file));
        foreach (IReplicatedLog log in ReplicaContent.LogsOf(host))
        {
            await ExportAsync(log.Name, file => log.ExportAsync(file));
        }

        return await ReplicaContent.ReadAsync(host, Parts.Values);

        async Task ExportAsync(string name, Func<Stream, Task> export)
        {
            await using FileStream file = File.Create(Path.Combine(folder, $"{name}.jsonl"));
            await export(file);
        }
    }

    private async Task KillAsync(FixtureNodes nodes)
    {
        string cluster = Path.Combine(output, "cluster");

        // Node 1 is copied while it runs idle, which gives the files that a killed process leaves.
        await nodes.StopAsync(3);
        await nodes.StopAsync(2);
        await Wait.UntilAsync(() => nodes[1].ListGroups().All(group => group.Status.Raft.Leader.IsNone));
        NodeFiles.Copy(live, cluster);
        foreach (string node in Directory.GetDirectories(cluster))
        {
            // A checkpoint has adopted one payload file, and the write-ahead log has another.
            Require(Directory.GetFiles(node, "*.payload", SearchOption.AllDirectories).Length > 0);
            Require(Directory.GetFiles(node, "manifest", SearchOption.AllDirectories)
                .Any(path => BinaryPrimitives.ReadInt32LittleEndian(File.ReadAllBytes(path)) == 3));
        }
    }
}
