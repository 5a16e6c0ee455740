using System.Collections.Concurrent;
using System.IO.Compression;
using Replication.Backup;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Tests.Storage.Engine;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

[Trait("Size", "Large")]
public sealed class CatalogRecoveryTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("replication-catalog-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task A_power_loss_at_any_flush_keeps_what_was_acknowledged()
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        ConcurrentQueue<(int Before, InMemoryFileSystem Disk, int After)> crashes = [];
        int step = -1;
        await using (TestCluster cluster = new() { Configure = CatalogCluster.Configure })
        {
            ReplicaHost host = await cluster.StartNodeAsync(1, new InterceptingFileSystem(disk, change =>
            {
                // Only a flush changes what a power loss leaves.
                if (change.StartsWith("sync", StringComparison.Ordinal))
                {
                    crashes.Enqueue((Volatile.Read(ref step), disk.CrashClone(), Volatile.Read(ref step)));
                }
            }));
            Func<Task>[] steps =
            [
                () => host.CreateStoreAsync("a"), () => PutAsync(host, "a", "old"), () => host.DeleteStoreAsync("a"),
                () => host.CreateStoreAsync("a"), () => PutAsync(host, "a", "new"),
            ];
            for (step = 0; step < steps.Length; Interlocked.Increment(ref step))
            {
                await steps[step]();
            }

            crashes.Enqueue((step, disk.CrashClone(), step));
        }

        // The state before each step. A crash during a step may also leave the next one.
        string[] states = ["none", "empty", "old", "none", "empty", "new"];
        HashSet<string> seen = [];
        foreach ((int before, InMemoryFileSystem crash, int after) in crashes.Where(crash => crash.Before >= 0))
        {
            Assert.False(DataDirectoryInspection.Read(crash, Store, "audit").IsDamaged);
            await using TestCluster cluster = new() { Configure = CatalogCluster.Configure };
            ReplicaHost host = await cluster.StartNodeAsync(1, crash);
            bool isListed = (await ListAsync(host)).Contains("a*", StringComparison.Ordinal);
            await CreateAsync(host, "a");
            string state = await GetAsync(host, "a") ?? (isListed ? "empty" : "none");

            Assert.Contains(state, states.Take(before..(after + 2)));
            Assert.Equal(4, crash.List("groups").Count);
            seen.Add(state);
        }

        Assert.Equal(4, seen.Count);
    }

    [Fact]
    public async Task Quorum_recovery_keeps_what_the_node_had_and_new_nodes_get_it()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync();
        await Task.WhenAll(CreateAsync(cluster.Node(1), "a"), CreateAsync(cluster.Node(1), "b"));
        await PutAsync(cluster.Node(1), "a", "kept");
        await cluster.StopNodeAsync(cluster.Node(1));
        await DeleteAsync(cluster.Node(2), "a");
        await cluster.StopNodeAsync(cluster.Node(2));
        await cluster.StopNodeAsync(cluster.Node(3));

        QuorumRecovery recovery = QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "test", Store, "audit");

        Assert.Equal(["(catalog)", "a", "audit", "b", Store], recovery.Found.Groups.Select(group => group.Name));
        ReplicaHost one = await cluster.StartNodeAsync(1);
        await CreateAsync(one, "c");
        ReplicaHost four = await cluster.StartJoinerAsync(4);
        await ChangeAllAsync(one, new() { Voters = [Member(4)] });
        Assert.Equal("a* audit b* c* orders", await ListAsync(four));
        Assert.Equal("kept", await GetAsync(four, "a"));
        Assert.Equal("(1 4)", MembersOfCatalog(four));
    }

    [Fact]
    public async Task A_restore_keeps_the_catalog_and_new_members_get_its_groups()
    {
        DirectoryBackupStorage storage = new(_root);
        await using (TestCluster source = await CatalogCluster.StartAsync(Member(1)))
        {
            ReplicaHost host = source.Node(1);
            await host.CreateStoreAsync("a");
            await host.KeyValueStore("a").PutAsync("old", "");
            await host.BackupAsync(storage);
            await host.DeleteStoreAsync("a");
            await host.CreateStoreAsync("a");
            await host.KeyValueStore("a").PutAsync("new", "");

            BackupException error = await Assert.ThrowsAsync<BackupException>(
                () => host.BackupAsync(storage, new() { Incremental = true }));
            Assert.Contains("take a full backup", error.Message, StringComparison.Ordinal);
            await host.CreateStoreAsync("log", GroupKind.ReplicatedLog);
            await host.BackupAsync(storage);
        }

        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(storage, disk, ClusterId, Member(1));
        await using TestCluster cluster = new() { Configure = CatalogCluster.Configure };
        ReplicaHost one = await cluster.StartNodeAsync(1, disk);
        Assert.Equal("a* audit log* orders", await ListAsync(one));

        ReplicaHost two = await cluster.StartJoinerAsync(2);
        await ChangeAllAsync(one, new() { Voters = [Member(2)] });

        Assert.Equal("a* audit log* orders", await ListAsync(two));
        Assert.Equal(["new"], await RetryAsync(() =>
            two.KeyValueStore("a").EnumerateAsync("").Select(item => item.KeyAsString()).ToArrayAsync().AsTask()));
        Assert.True(await DeleteAsync(two, "a"));
        await CreateAsync(two, "a");
        Assert.Null(await RetryAsync(() => two.KeyValueStore("a").GetStringAsync("new")));
    }

    [Theory]
    [InlineData("format1.zip")]
    [InlineData("9b31b873.zip")]
    [InlineData("format3.zip")]
    [InlineData("4b21e51e.zip")]
    [InlineData("10761f4c.zip")]
    [InlineData("255ae747.zip")]
    [InlineData(null)]
    public async Task A_directory_with_a_catalog_opens(string? fixture)
    {
        await (fixture is null ? WriteFixtureAsync()
            : ZipFile.ExtractToDirectoryAsync(Path.Combine(AppContext.BaseDirectory, "Catalog", fixture), _root));
        if (fixture is null && Environment.GetEnvironmentVariable("CATALOG_FIXTURE") is { } path)
        {
            await ZipFile.CreateFromDirectoryAsync(_root, path);
        }

        PhysicalFileSystem disk = new(_root);
        await using TestCluster cluster = new() { Configure = CatalogCluster.Configure };
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);

        Assert.Equal(host.CatalogGroup!.Record, CatalogVote.Read(disk, 1).Accepted);
        Assert.Equal("a* audit log* orders own*", await ListAsync(host));
        Assert.Equal("new", await GetAsync(host, "a"));
        long lease = (await host.KeyValueStore("a").GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        long earlierEpochs = fixture is "format1.zip" or "9b31b873.zip" ? 0 : 1;
        Assert.Equal((earlierEpochs << 44) + (host.FindGroup("a")!.Id.Value % (1L << 43)) + 1, lease);
        Assert.Equal("record", Text((await host.ReplicatedLog("log").ReadAsync(1).SingleAsync()).Value));
        Assert.True(await DeleteAsync(host, "own"));
    }

    // Leaves a snapshot of the catalog with a log tail.
    private async Task WriteFixtureAsync()
    {
        PhysicalFileSystem disk = new(_root);
        DataDirectory.Initialize(disk, ClusterId, new(1), [Member(1)], Guid.NewGuid());
        await using TestCluster cluster = new() { Configure = CatalogCluster.Configure };
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);
        await host.CreateGroupAsync(new("own", GroupKind.KeyValueStore));
        await CreateAsync(host, "own");
        await CreateAsync(host, "a");
        await CreateAsync(host, "log", GroupKind.ReplicatedLog);
        await host.ReplicatedLog("log").AppendAsync(Bytes("record"));
        var catalog = (HostedGroupClient)host.CatalogGroup!.Client;
        catalog.RequestCheckpoint();
        await UntilAsync(() => catalog.Status.CheckpointId.Index.Value > 0);
        await DeleteAsync(host, "a");
        await CreateAsync(host, "a");
        await PutAsync(host, "a", "new");
    }
}
