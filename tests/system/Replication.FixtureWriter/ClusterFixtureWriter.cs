using System.Text.Json;
using Replication.Backup;
using Replication.Compatibility.Tests.Support;
using Replication.Hosting;
using static Replication.Compatibility.Tests.Support.FixtureNodes;

namespace Replication.FixtureWriter;

/// <summary>Writes the fixture of Replication.Compatibility.Tests, which needs release 0.3 or later.</summary>
internal sealed class ClusterFixtureWriter(string live, string output)
{
    private readonly KeyFile _keys =
        KeyFile.Create(Path.Combine(Directory.CreateDirectory(output).FullName, ClusterManifest.KeyFileName));

    private readonly DirectoryBackupStorage _backups = new(Path.Combine(output, "backups"));
    private readonly List<FixtureContent> _rounds = [];

    public async Task WriteAsync()
    {
        await WriteTablesAsync();
        await WriteLogTailsAsync();
        await RestoreAsync();
    }

    // Writes whose conditions fail fill the logs, and leave the tables small.
    private static async Task CheckpointAsync(FixtureNodes nodes)
    {
        byte[] padding = new byte[70_000];
        foreach (IKeyValueStore store in await FixtureContent.OpenStoresAsync(nodes[1]))
        {
            await store.CompareAndSetAsync((await store.EnumerateAsync().FirstAsync()).Key, padding, padding);
        }

        foreach (IReplicatedLog log in await FixtureContent.OpenLogsAsync(nodes[1]))
        {
            await log.AppendBatchAsync([new(padding)], new() { ExpectedPosition = 1 });
        }

        await Wait.UntilAsync(() => nodes.Hosts.SelectMany(host => host.ListGroups())
            .All(group => group.Status.CheckpointId.Index.Value >= 10));
    }

    private async Task WriteTablesAsync()
    {
        await using FixtureNodes nodes = new(live, minute: 0) { CheckpointLogBytes = 64 << 10 };
        nodes.Initialize(nodes: 3);
        DataDirectory.InitializeToJoin(
            nodes.FilesOf(4), ClusterId, new(4), [.. Enumerable.Range(1, 4).Select(nodes.Member)], Guid.NewGuid());
        await nodes.StartAsync(1, 2, 3, 4);
        await nodes.ServeEtcdAsync(1);
        await FixtureWrites.CreateGroupsAsync(nodes[1], replicas: 3);
        await WriteRoundAsync(nodes);

        // Node 3 keeps the records of the groups that it has freed.
        await nodes[1].Cluster.AddNodeAsync(nodes.Member(4));
        await nodes[1].Cluster.DrainNodeAsync(new(3));
        await nodes[1].Cluster.CancelDrainAsync(new(3));
        await WriteRoundAsync(nodes);
        await CheckpointAsync(nodes);
    }

    // Node 1 is encrypted only now, because encrypted padding would make the archive large.
    private async Task WriteLogTailsAsync()
    {
        _keys.AddKey();
        await using FixtureNodes nodes = new(live, minute: 5) { KeyPath = _keys.Path };
        await nodes.StartAsync(1, 2, 3, 4);
        ReplicaHost host = nodes[1];
        await Wait.UntilAsync(() => host.Encryption is { HasPlainText: false });
        await WriteRoundAsync(nodes);
        PartitionedStore shop = await host.OpenPartitionedStoreAsync("shop");
        PartitionedLog events = await host.OpenPartitionedLogAsync("events");
        await Task.WhenAll(
        [
            .. FixtureWrites.Stores.Select(name => ExportAsync(name, file => host.OpenStore(name).ExportAsync(file))),
            .. FixtureWrites.Logs.Select(name => ExportAsync(name, file => host.OpenLog(name).ExportAsync(file))),
            ExportAsync("shop", file => shop.ExportAsync(file)),
            ExportAsync("events", file => events.ExportAsync(file)),
        ]);

        await nodes.StopAsync(3);
        await host.Cluster.StartDrainAsync(new(2));
        ClusterManifest manifest = new(
            _rounds, await (await nodes.ServeEtcdAsync(1)).ReadAsync(), await FixtureContent.ReadPlacementAsync(host),
            $"{await shop.GetPositionAsync()}", $"{await events.SeekAsync(LogStart.End)}");
        File.WriteAllText(Path.Combine(output, ClusterManifest.FileName), JsonSerializer.Serialize(manifest));

        // Node 1 is copied while it runs idle, which gives the files that a killed process leaves.
        await nodes.StopAsync(4);
        await nodes.StopAsync(2);
        await Wait.UntilAsync(() => host.ListGroups().All(group => group.Status.Raft.Leader.IsNone));
        NodeFiles.Copy(live, Path.Combine(output, "cluster"));
    }

    private async Task WriteRoundAsync(FixtureNodes nodes)
    {
        await (await nodes.ServeEtcdAsync(1)).WriteAsync(_rounds.Count + 1);
        await FixtureWrites.WriteAsync(nodes[1], _rounds.Count + 1);
        _rounds.Add(await FixtureContent.ReadAsync(nodes[1]));
        await nodes[1].BackupAsync(_backups, new() { Incremental = true, Compress = true, KeyWrapper = _keys });
    }

    private async Task ExportAsync(string name, Func<Stream, Task> export)
    {
        string folder = Directory.CreateDirectory(Path.Combine(output, "exports")).FullName;
        await using FileStream file = File.Create(Path.Combine(folder, $"{name}.jsonl"));
        await export(file);
    }

    private async Task RestoreAsync()
    {
        await using FixtureNodes nodes = new(Path.Combine(output, "restored"), minute: 0);
        ClusterMember[] members = [.. Enumerable.Range(1, 3).Select(nodes.Member)];
        ClusterRestorePlan plan =
            await BackupArchive.PlanRestoreAsync(_backups, ClusterId, new() { Members = members, KeyWrapper = _keys });
        for (int node = 1; node <= members.Length; node++)
        {
            RestoreOptions options =
                new() { Members = members, KeyWrapper = _keys, PlanId = plan.Id, PlainDirectory = node != 1 };
            await BackupArchive.RestoreAsync(_backups, nodes.FilesOf(node), ClusterId, nodes.Member(node), options);
        }
    }
}
