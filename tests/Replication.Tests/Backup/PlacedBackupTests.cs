using Microsoft.Extensions.Logging.Abstractions;
using Replication.Backup;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Scheduling;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using Replication.Transport;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class PlacedBackupTests
{
    private readonly MemoryStorage _storage = new();

    [Fact]
    public async Task A_chain_continues_after_a_move_and_restores_as_a_store_that_spreads_again()
    {
        await using (TestCluster cluster = await PlacedCluster.StartAsync(3))
        {
            await cluster.CreatePlacedAsync("items", 2, 3);
            await cluster.CreatePlacedAsync("events", 1, 2, GroupKind.ReplicatedLog);
            await FillAsync(cluster.Node(1), "old");
            await AppendAsync(cluster.Node(1).OpenLog("events#1/2"));
            await BackUpAsync(cluster.Node(1));
            await FillAsync(cluster.Node(1), "new");
            ReplicaHost target = await MoveAsync(cluster, "items#0/3");

            BackupInfo backup = await BackUpAsync(target, new() { Incremental = true });

            Assert.Equal(["events", "items"], backup.Groups.Select(group => group.Name));
            Assert.Equal([true, true, true], backup.Groups[1].Partitions.Select(part => part.IsIncremental));
        }

        await using TestCluster restored = await RestoreAsync(new());
        ReplicaHost first = restored.Node(1);
        StoreInfo items = (await RetryAsync(() => first.ListStoresAsync())).Single(store => store.Name == "items");
        Assert.Equal((2, 3), (items.Replicas, items.Partitions));
        await restored.AddNodeAsync(2);
        await Wait.UntilAsync(() => first.Placement.Status.Nodes.Count(node => node.IsReachable) == 2);
        await RetryAsync(() => first.Cluster.RebalanceAsync());

        Assert.All(PartitionName.GroupsOf("items", 3), group => Assert.Equal(2, restored.HostsOf(group).Length));
        await AssertFilledAsync(restored.Node(2), "new");
        Assert.True(await AppendAsync(first.OpenLog("events#1/2")) > 1);
    }

    [Fact]
    public async Task Without_history_a_store_reaches_back_to_the_last_change_of_any_partition()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(2);
        await cluster.CreatePlacedAsync("items", 1, 4);
        BackupOptions items = new() { Groups = ["items"], OmitHistory = true, Incremental = true };
        await FillAsync(cluster.Node(1), "old");
        await FillAsync(cluster.Node(1), "full");
        await Task.Delay(50);
        GroupBackupInfo full = (await BackUpAsync(cluster.Node(1), items)).Groups[0];
        await FillAsync(cluster.Node(1), "new");
        BackupInfo increment = await BackUpAsync(cluster.Node(2), items);

        Assert.Equal((true, 0), (increment.OmitsHistory, increment.Warnings.Count));
        Assert.Equal(full.EarliestTimestamp, increment.Groups[0].EarliestTimestamp);
        long earliest = full.EarliestTimestamp!.Value.Value;
        await using TestCluster restored = await RestoreAsync(new() { Timestamp = new(earliest) });
        await AssertFilledAsync(restored.Node(1), "full");
        await FailsAsync("omits earlier history", RestoreAsync(new() { Timestamp = new(earliest - 1) }));
    }

    [Fact]
    public async Task A_store_is_selected_and_rolled_back_as_a_whole()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("items", 1, 12);
        ReplicaHost host = cluster.Node(1);
        BackupOptions items = new() { Groups = ["items"] };
        await FillAsync(host, "old");
        long end = (await BackUpAsync(host, items)).Groups[0].Partitions.Max(part => part.Position.Timestamp.Value);
        await Task.Delay(50);
        await FillAsync(host, "new");
        await BackUpAsync(host, items);

        await using TestCluster restored = await RestoreAsync(new() { Groups = ["items"], Timestamp = new(end) });

        await AssertFilledAsync(restored.Node(1), "old");
        await FailsAsync("its own revisions", RestoreAsync(new() { Revision = 2 }));
        await FailsAsync("groups are: items.", RestoreAsync(new() { Groups = ["items#0/12"] }));
        await FailsAsync("one partition", BackUpAsync(host, new() { Groups = ["items#0/12"] }));

        BackupLocation location = await BackupLocation.OpenAsync(_storage, default);
        Manifest whole = await location.ReadManifestAsync(2);
        await location.WriteAsync(whole with { Number = 3, Groups = whole.Groups[1..] });
        await FailsAsync("lacks the partition 'items#0/12'", BackupArchive.VerifyAsync(_storage));
        await FailsAsync("lacks the partition 'items#0/12'", RestoreAsync(new()));
    }

    [Fact]
    public async Task A_store_that_is_created_again_during_a_backup_fails_it()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("items", 1, 2);
        OnFirstFile(async () =>
        {
            await DeleteAsync(cluster.Node(1), "items");
            await cluster.CreatePlacedAsync("items", 1, 2);
        });

        await FailsAsync("created again", cluster.Node(1).BackupAsync(_storage, new() { Groups = ["items"] }));

        Assert.Empty(_storage.Files);
    }

    [Fact]
    public async Task A_default_backup_leaves_out_a_store_that_is_deleted_meanwhile()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("gone", 1, 2);
        await cluster.CreatePlacedAsync("items", 1, 2);
        await FillAsync(cluster.Node(1), "kept");
        OnFirstFile(() => DeleteAsync(cluster.Node(1), "gone"));

        BackupInfo backup =
            await BackupWriter.CreateAsync(cluster.Node(1).BackupSource, _storage, new(), TimeProvider.System, default);

        Assert.Equal("items", Assert.Single(backup.Groups).Name);
    }

    [Fact]
    public async Task A_schedule_copies_only_the_partition_in_full_that_cannot_continue()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("items", 1, 2);
        BackupOptions scheduled = new() { Incremental = true, ScheduledBy = TestCluster.ClusterId };
        await FillAsync(cluster.Node(1), "old");
        await BackUpAsync(cluster.Node(1), scheduled);
        await cluster.Node(1).Links("items#1/2").RaiseEpochAsync(9);
        await FillAsync(cluster.Node(1), "new");

        BackupInfo backup = await BackUpAsync(cluster.Node(1), scheduled);

        Assert.Equal([true, false], backup.Groups[0].Partitions.Select(part => part.IsIncremental));
        await using TestCluster restored = await RestoreAsync(new());
        await AssertFilledAsync(restored.Node(1), "new");
    }

    [Fact]
    public async Task An_export_survives_the_move_of_its_replica()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(2);
        await cluster.CreatePlacedAsync("items", 1, 1);
        ReplicaHost source = cluster.HostsOf("items#0/1")[0];
        string large = new('x', 400_000);
        await FillAsync(source, large);
        OnFirstFile(() => MoveAsync(cluster, "items#0/1"));

        await source.BackupAsync(_storage, new() { Groups = ["items"] });

        Assert.Null(source.Fault);
        Assert.Null(source.FindGroup("items#0/1"));
        await using TestCluster restored = await RestoreAsync(new());
        await AssertFilledAsync(restored.Node(1), large);
    }

    [Fact]
    public async Task An_interrupted_export_starts_again_without_its_earlier_bytes()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1);
        await cluster.CreatePlacedAsync("items", 1, 2);
        await FillAsync(cluster.Node(1), "kept");

        await BackupWriter.CreateAsync(
            new InterruptedSource(cluster.Node(1).BackupSource), _storage, new() { Groups = ["items"] },
            TimeProvider.System, default);

        Assert.DoesNotContain(BackupLocation.DataName(1, 2), _storage.Files.Keys);
        await using TestCluster restored = await RestoreAsync(new());
        await AssertFilledAsync(restored.Node(1), "kept");
    }

    [Fact]
    public async Task One_node_runs_the_schedule_and_any_can_continue_it()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        await cluster.CreatePlacedAsync("all", 1, 2);
        await Wait.UntilAsync(() => cluster.Hosts.Count(host => host.NodeFor(new()).IsLeader) == 1);
        ReplicaHost idle = cluster.Hosts.First(host => host.Groups.Count == 0);
        Clock clock = new();

        // Each node recognizes the backups of the others, although they share no scheduled group.
        foreach (ReplicaHost leader in cluster.Hosts)
        {
            clock.Now += TimeSpan.FromHours(1);
            await StepAsync(leader, isLeader: true);
            await StepAsync(idle, isLeader: true);
        }

        Assert.Equal("1 2+ 3+", await _storage.DescribeAsync());
        Assert.Equal(3, await StepAsync(idle, isLeader: false));
        await RetryAsync(() => idle.Links("all#1/2").RaiseEpochAsync(9));
        await StepAsync(idle, isLeader: true);
        Assert.Equal("1 2+ 3+ 4", await _storage.DescribeAsync());

        async Task<int?> StepAsync(ReplicaHost host, bool isLeader)
        {
            BackupScheduleOptions options = new() { Groups = "all" };
            BackupScheduler scheduler = new(host.NodeFor(options), _storage, options, clock, NullLogger.Instance);
            await scheduler.StepAsync(isLeader, default);
            Assert.Null(scheduler.Status.Error);
            return scheduler.Status.LastBackup;
        }
    }

    [Fact]
    public async Task A_schedule_goes_on_without_a_store_whose_only_node_is_down()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        await cluster.CreatePlacedAsync("items", 3, 1);
        await cluster.CreatePlacedAsync("scratch", 1);
        await Wait.UntilAsync(() => cluster.Hosts.All(host => host.Placement.View.Placement.HasRecord));
        (ReplicaHost doomed, Clock clock) = (cluster.HostsOf("scratch")[0], new());
        BackupScheduler scheduler =
            new(cluster.Hosts.First(h => h != doomed).NodeFor(new()), _storage, new(), clock, NullLogger.Instance);
        await StepUntilAsync(() => scheduler.Status is { LastBackup: not null, Error: null });
        int? whole = scheduler.Status.LastBackup;
        await cluster.StopNodeAsync(doomed);

        // The outage is a failure only once a backup is due.
        await scheduler.StepAsync(isLeader: true, default);
        Assert.Null(scheduler.Status.Error);
        clock.Now += TimeSpan.FromHours(1);
        await StepUntilAsync(() => scheduler.Status.Error?.Contains("is partial", StringComparison.Ordinal) == true);

        Assert.Contains("scratch", (await BackupArchive.ListAsync(_storage))[^1].Info!.MissingGroups);
        Assert.Equal(whole, scheduler.Status.LastBackup);

        // An attempt during an election fails.
        async Task StepUntilAsync(Func<bool> isDone)
        {
            for (int attempt = 0; attempt < 10 && !isDone(); attempt++)
            {
                await scheduler.StepAsync(isLeader: true, default);
            }

            Assert.True(isDone(), $"{scheduler.Status}");
        }
    }

    [Fact]
    public async Task Only_a_node_in_an_allowed_region_takes_backups()
    {
        NodeId allowed = default;
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(3, wrap: transport => new OneRegion(transport, () => allowed));
        await RetryAsync(() => cluster.Node(1).Placement.RequireRecordAsync([], default));
        NodeId leader = cluster.Node(1).CatalogGroup!.Client.Status.Raft.Leader;
        ReplicaHost inside = cluster.Hosts.First(host => host.NodeId != leader);
        allowed = inside.NodeId;
        await cluster.CreatePlacedAsync("items", 1, 2, via: inside);

        await Wait.UntilAsync(() => cluster.Hosts.All(host => host.NodeFor(new()).IsLeader == (host == inside)));
        await Assert.ThrowsAsync<AccessDeniedException>(() => BackUpAsync(cluster.Hosts.First(host => host != inside)));

        Assert.Equal(1, (await BackUpAsync(inside)).Number);
    }

    private static async Task FailsAsync(string text, Task call) => Assert.Contains(
        text, (await Assert.ThrowsAsync<BackupException>(() => call)).Message, StringComparison.Ordinal);

    private static async Task<long> AppendAsync(IReplicatedLog log)
    {
        long position = 0;
        await Wait.UntilAsync(async () => (position = (await log.AppendAsync(new byte[1])).Position) > 0);
        return position;
    }

    private static async Task FillAsync(ReplicaHost host, string value)
    {
        PartitionedStore store = await host.OpenPartitionedStoreAsync("items");
        foreach (string key in Enumerable.Range(0, 30).Select(number => $"k{number}"))
        {
            await RetryAsync(() => store.PartitionFor(key).PutAsync(key, value));
        }
    }

    private static async Task AssertFilledAsync(ReplicaHost host, string value)
    {
        PartitionedStore store = await host.OpenPartitionedStoreAsync("items");
        Assert.Equal(Enumerable.Repeat(value, 30), await RetryAsync(
            () => store.EnumerateAsync("").Select(item => TestCluster.Text(item.Value)).ToListAsync().AsTask()));
    }

    private static async Task<ReplicaHost> MoveAsync(TestCluster cluster, string group)
    {
        ReplicaHost[] hosts = cluster.HostsOf(group);
        ReplicaHost target = cluster.Hosts.Except(hosts).First();
        await cluster.MoveAsync(group, hosts[0].NodeId.Value, target.NodeId.Value);
        return target;
    }

    private void OnFirstFile(Func<Task> action) => _storage.Before = (call, _) =>
        call == $"create {BackupLocation.DataName(1, 1)}" ? action() : Task.CompletedTask;

    private Task<BackupInfo> BackUpAsync(ReplicaHost host, BackupOptions? options = null) => RetryAsync(async () =>
    {
        try
        {
            (options ??= new()).MustBeWhole = true;
            return await host.BackupAsync(_storage, options);
        }
        catch (BackupException error) when (error.InnerException is QuorumUnavailableException election)
        {
            throw election;
        }
    });

    private async Task<TestCluster> RestoreAsync(RestoreOptions options)
    {
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(_storage, disk, TestCluster.ClusterId, TestCluster.Member(1), options);
        TestCluster cluster = new() { Configure = CatalogCluster.Configure, Define = TestCluster.DefineNothing };
        await cluster.StartNodeAsync(1, disk);
        return cluster;
    }

    private sealed class Clock : TimeProvider
    {
        public DateTimeOffset Now { get; set; } = new(2025, 1, 6, 0, 10, 0, TimeSpan.Zero);

        public override DateTimeOffset GetUtcNow() => Now;
    }

    private sealed class OneRegion(ITransport inner, Func<NodeId> allowed)
        : DelegatingTransport(inner), IPlacementPolicy
    {
        public bool AllowsPlacement(string group, NodeId peer) => peer == allowed();
    }

    /// <summary>Breaks off its first export in the middle of a later file.</summary>
    private sealed class InterruptedSource(IBackupSource inner) : IBackupSource
    {
        private int _exports;

        public TimeSpan RetryTime => Wait.Patience;

        public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken token) => inner.GetGroupsAsync(token);

        public Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken token) =>
            inner.GetCatalogAsync(token);

        public ValueTask ReleaseAsync(string store, long holdId, CancellationToken token) =>
            inner.ReleaseAsync(store, holdId, token);

        public async Task<GroupState> ExportAsync(
            ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken token)
        {
            if (_exports++ > 0)
            {
                return await inner.ExportAsync(request, write, token);
            }

            for (int i = 0; i < 17; i++)
            {
                await write(new byte[1 << 20]);
            }

            throw GroupRemovedException.Moved(request.Group);
        }
    }
}
