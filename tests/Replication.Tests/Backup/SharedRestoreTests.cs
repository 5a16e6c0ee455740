using Replication.Backup;
using Replication.Backup.Restoring;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Identity;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Catalog;
using Replication.Tests.Encrypting;
using Replication.Tests.Log;
using Replication.Tests.Placement;
using Replication.Transport;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class SharedRestoreTests(SharedRestoreTests.Source source) : IClassFixture<SharedRestoreTests.Source>
{
    private static readonly string[] Partitions = PartitionName.GroupsOf("items", 6);

    private readonly MemoryStorage _storage = new();

    [Theory]
    [InlineData(3)]
    [InlineData(7)]
    public async Task Each_member_restores_its_share_and_the_replicas_grow_back(int nodes)
    {
        RestoreOptions options = await PlanAsync(nodes);
        InMemoryFileSystem[] disks =
            await Task.WhenAll(Enumerable.Range(1, nodes).Select(node => RestoreAsync(node, options)));
        Assert.Equal(Partitions, disks.SelectMany(ShareOn).Order(StringComparer.Ordinal));
        Assert.Equal(nodes == 3 ? 2 : 1, disks.Max(disk => ShareOn(disk).Length));

        await using TestCluster cluster = NewCluster();
        foreach ((int at, InMemoryFileSystem disk) in disks.Index())
        {
            await cluster.StartNodeAsync(at + 1, disk);
        }

        await UntilAsync(() => cluster.Hosts.All(
            host => host.Placement.View.Placement.Groups.Count(group => group.Nodes.Count == 2) == 6));
        Assert.Equal(Math.Min(nodes, 5), cluster.Node(1).Placement.View.Nodes.Members.Count(node => node.Votes));
        Assert.Equal("kept", await GetAsync(cluster.Node(nodes), "plain"));
        await PutAsync(cluster.Node(nodes), "plain", "new");
        foreach (ReplicaHost host in cluster.Hosts)
        {
            Assert.Equal(30, await CountAsync(host));
            Assert.Equal("new", await GetAsync(host, "plain"));
        }
    }

    [Fact]
    public async Task A_partitioned_log_keeps_its_records_and_consumers()
    {
        List<string[]> expected = [];
        await using (TestCluster old = await StartSourceAsync(GroupKind.ReplicatedLog))
        {
            PartitionedLog log = await old.Node(1).OpenPartitionedLogAsync("data");
            foreach (IReplicatedLog partition in log.Partitions)
            {
                await partition.AppendBatchAsync(LogStreams.Batch(expected.Count + 1, header: "consumed"));
                await partition.ConsumeAllAsync();
                await old.Node(1).BackupAsync(_storage, new() { Incremental = true });
                await partition.AppendBatchAsync(LogStreams.Batch(2, header: "waiting"));
                expected.Add(await partition.DescribeAsync());
            }

            await old.Node(1).BackupAsync(_storage, new() { Incremental = true });
        }

        await using TestCluster cluster = NewCluster();
        await StartAndSpreadAsync(cluster, await RestoreAllAsync(new() { Members = [Member(1), Member(2)] }));

        // Each node has restored one partition, and has copied the other.
        foreach ((int at, string group) in PartitionName.GroupsOf("data", 2).Index())
        {
            foreach (ReplicatedLog replica in cluster.Hosts.Select(host => host.ReplicatedLog(group)))
            {
                await RetryAsync(() => replica.GetInfoAsync().AsTask());
                Assert.Equal(expected[at], await replica.DescribeAsync());
            }

            Assert.True(await RetryAsync(() => cluster.Node(1).OpenLog(group).AppendStringAsync("new")) > at + 3);
        }
    }

    [Fact]
    public async Task An_encrypted_backup_leaves_no_plain_text_on_any_member()
    {
        TestKeys keys = new();
        await BackUpStoreAsync(keys);
        RestoreOptions options = new() { Members = [Member(1), Member(2)], KeyWrapper = keys };
        InMemoryFileSystem[] disks = await RestoreAllAsync(options);
        Assert.Empty(disks.SelectMany(Marker.Find));

        await using (TestCluster cluster = NewCluster(node => node.KeyWrapper = keys))
        {
            await StartAndSpreadAsync(cluster, disks);
            await AssertReplicasAsync(cluster);
        }

        Assert.Empty(disks.SelectMany(Marker.Find));
        InMemoryFileSystem refused = new();
        options.KeyWrapper = new TestKeys();
        await Assert.ThrowsAsync<EncryptionKeyException>(
            () => BackupArchive.RestoreAsync(_storage, refused, ClusterId, Member(1), options));
        Assert.Empty(refused.List("").Except([DirectoryLayout.Lock]));
    }

    [Fact]
    public async Task A_commit_rule_is_refused_until_the_replicas_have_grown_back()
    {
        await BackUpStoreAsync();
        InMemoryFileSystem[] disks = await RestoreAllAsync(
            new() { Members = [Member(1) with { Region = "east" }, Member(2) with { Region = "west" }] });
        CopyRule rule = CopyRule.Parse("copies=2, regions=2");
        await using TestCluster strict = NewCluster(node => node.CommitRule = rule);

        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(() => strict.StartNodeAsync(1, disks[0]));

        Assert.Contains("start without the rule", error.Message, StringComparison.Ordinal);
        await using (TestCluster relaxed = NewCluster())
        {
            await StartAndSpreadAsync(relaxed, disks);
        }

        // A third replica joins under the rule, although its group's log begins with one member.
        await StartAndSpreadAsync(strict, disks);
        await strict.AddNodeAsync(3);
        await UntilSpreadAsync(strict);
        await AssertReplicasAsync(strict);
        Assert.All(strict.Hosts, host => Assert.Equal(rule, host.Status("data#0/2").CommitRule));
    }

    // A letter is a member's region. A capital has priority 0.
    [Theory]
    [InlineData("aa", "12")]
    [InlineData("aaaa", "123")]
    [InlineData("aaA", "123")]
    [InlineData("Baaaa", "234")]
    [InlineData("aaabc", "145")]
    [InlineData("aaabbc", "12456")]
    public void Voters_are_chosen_by_count_priority_and_region(string members, string voters)
    {
        IEnumerable<ClusterMember> nodes = members.Select((letter, at) => Member(at + 1) with
        {
            Region = $"{char.ToLowerInvariant(letter)}",
            Priority = char.IsUpper(letter) ? 0 : 1,
        });

        RestoreLayout layout = new(nodes, [], allows: null);

        Assert.Equal(voters, string.Concat(layout.Members.Members.Where(node => node.Votes).Select(node => node.Id)));
    }

    [Fact]
    public async Task Unplaced_groups_start_the_same_history_on_every_member()
    {
        RestoreOptions options = await PlanAsync(2);
        long first = await HistoryAsync(1, options);

        Assert.Equal(first, await HistoryAsync(2, options));

        async Task<long> HistoryAsync(int node, RestoreOptions plan) =>
            (await BackupArchive.RestoreAsync(source.Storage, new InMemoryFileSystem(), ClusterId, Member(node), plan))
            .Single(group => group.Name == "plain").Position.HistoryId;
    }

    [Fact]
    public async Task A_share_is_served_only_after_the_cluster_has_accepted_its_node()
    {
        RestoreOptions options = await PlanAsync(3);
        InMemoryFileSystem disk = await RestoreAsync(1, options);
        string group = Partitions[PartitionKey.PartitionOf("k", Partitions.Length)];
        Assert.Contains(group, ShareOn(disk));
        await using TestCluster cluster = NewCluster();
        ReplicaHost first = await cluster.StartNodeAsync(1, disk);
        await cluster.LeaderAsync(group);

        await Assert.ThrowsAsync<GroupRemovedException>(() => first.KeyValueStore(group).GetStringAsync("k"));
        Task write = first.KeyValueStore(group).PutAsync("k", "held");
        await EndsWithinAsync(write, 500);
        Assert.False(write.IsCompletedSuccessfully);

        await cluster.StartNodeAsync(2, await RestoreAsync(2, options));
        await write.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await RetryAsync(() => first.OpenStore(group).PutAsync("k", "new"));
        Assert.Equal("new", await GetAsync(first, group));
    }

    // The in-memory network has no handshake that would refuse the node.
    [Fact]
    public async Task An_empty_node_never_founds_a_restored_partition()
    {
        RestoreOptions options = await PlanAsync(3);
        string[] missing = ShareOn(await RestoreAsync(3, options));
        await using TestCluster cluster = NewCluster();
        await cluster.StartNodeAsync(1, await RestoreAsync(1, options));
        await cluster.StartNodeAsync(2, await RestoreAsync(2, options));
        ReplicaHost empty = await cluster.StartJoinerAsync(3);
        await RetryAsync(() => cluster.Node(1).Placement.ReadAsync(default));
        await UntilAsync(() => cluster.Node(1).Placement.Status.Nodes.Count(node => node.IsReachable) == 3);

        await cluster.CreatePlacedAsync("later", 3);

        Assert.Empty(empty.Groups.Intersect(missing));
    }

    [Fact]
    public async Task A_restore_that_differs_from_its_plan_writes_nothing()
    {
        Action<RestoreOptions>[] changes =
        [
            options => options.Backup = 1,
            options => options.Groups = ["items"],
            options => options.Epoch = 50,
            options => options.Timestamp = source.BeforeIncrement,
            options => options.Members = [Member(1), Member(2)],
            options => options.Members = [Member(1), Member(2), Member(3) with { Region = "eu" }],
            options => options.AllowsPlacement = (store, node) => store != "items" || node.NodeId.Value == 1,
            options => options.PlanId = options.PlanId![..^1],
            options => options.PlanId = "tomorrow",
            options => options.PlanId = null,
        ];
        foreach (Action<RestoreOptions> change in changes)
        {
            (RestoreOptions options, InMemoryFileSystem disk) = (await PlanAsync(3), new InMemoryFileSystem());
            change(options);

            BackupException error = await Assert.ThrowsAsync<BackupException>(
                () => BackupArchive.RestoreAsync(source.Storage, disk, ClusterId, Member(1), options));

            Assert.Contains("plan", error.Message, StringComparison.Ordinal);
            Assert.Empty(disk.List(""));
        }
    }

    [Fact]
    public async Task A_later_backup_does_not_change_a_plan()
    {
        IReadOnlyList<RestoredGroup> groups = await BackupArchive.RestoreAsync(
            source.Storage, new InMemoryFileSystem(), ClusterId, Member(1), source.EarlyPlan);

        Assert.Equal([1, 1], groups.Select(group => group.Backup));
    }

    [Fact]
    public async Task Members_refuse_another_plan_an_initialized_node_and_a_repeated_restore()
    {
        RestoreOptions options = await PlanAsync(3);
        using DataDirectory own = DataDirectory.Open(await RestoreAsync(1, options), ClusterId, new(1));
        InMemoryFileSystem founder = new(), joiner = new(), newcomer = new();
        DataDirectory.Initialize(founder, ClusterId, new(2), options.Members, Guid.NewGuid());
        DataDirectory.InitializeToJoin(joiner, ClusterId, new(2), options.Members, Guid.NewGuid());
        DataDirectory.InitializeToJoin(newcomer, ClusterId, new(4), [Member(1), Member(4)], Guid.NewGuid());

        Assert.All(
            [founder, joiner, await RestoreAsync(2, await PlanAsync(3))],
            disk => Assert.Contains("with the same plan", Judge(disk, 2), StringComparison.Ordinal));
        Assert.Null(Judge(newcomer, 4));
        Assert.Null(Judge(await RestoreAsync(2, options), 2));
        Assert.Contains("it was wiped", Judge(await RestoreAsync(2, options), 2), StringComparison.Ordinal);

        string? Judge(InMemoryFileSystem disk, int node)
        {
            using DataDirectory peer = DataDirectory.Open(disk, ClusterId, new(node));
            return new PeerHandshake(own).Judge(new PeerHandshake(peer).Hello, default, default, out _);
        }
    }

    [Fact]
    public async Task Shares_obey_residency()
    {
        ClusterRestorePlan plan = await PlanWithAsync((store, node) => store != "items" || node.NodeId.Value > 1);

        Assert.Equal([1, 4, 4], plan.Shares.Select(share => share.Groups.Count));
        await Assert.ThrowsAsync<BackupException>(() => PlanWithAsync((store, _) => store != "items"));
        await Assert.ThrowsAsync<BackupException>(() => PlanWithAsync((_, node) => node.NodeId.Value > 1));

        Task<ClusterRestorePlan> PlanWithAsync(Func<string, ClusterMember, bool> allows) =>
            BackupArchive.PlanRestoreAsync(
                source.Storage, ClusterId,
                new() { Members = [Member(3), Member(1), Member(2)], AllowsPlacement = allows });
    }

    [Fact]
    public void Plan_ids_round_trip_and_a_stray_character_is_refused()
    {
        Random random = new(1);
        for (int i = 0; i < 200; i++)
        {
            PlanId id = new(Next(), Next(), Next(), Next(), random.NextInt64());
            string text = id.ToString();
            Assert.Equal(id, PlanId.Parse(text));
            Assert.Throws<BackupException>(
                () => PlanId.Parse(text.Insert(random.Next(text.Length), $"{"- gé"[i % 4]}")));
        }

        int Next() => random.Next(1, int.MaxValue);
    }

    private static TestCluster NewCluster(Action<ReplicaHostOptions>? configure = null) =>
        new() { Configure = CatalogCluster.Configure + configure, Define = TestCluster.DefineNothing };

    // One node has no elections. The two partitions of "data" grow to three replicas in a larger cluster.
    private static async Task<TestCluster> StartSourceAsync(GroupKind kind)
    {
        TestCluster cluster =
            await PlacedCluster.StartAsync(1, node => node.ReadTimeout = node.WriteTimeout = Patience);
        await cluster.CreatePlacedAsync("data", replicas: null, partitions: 2, kind);
        return cluster;
    }

    private static async Task StartAndSpreadAsync(TestCluster cluster, InMemoryFileSystem[] disks)
    {
        foreach ((int at, InMemoryFileSystem disk) in disks.Index())
        {
            await cluster.StartNodeAsync(at + 1, disk);
        }

        await UntilSpreadAsync(cluster);
    }

    private static Task UntilSpreadAsync(TestCluster cluster) => UntilAsync(() => cluster.Hosts.All(host =>
        host.Placement.View.Placement.Groups.Count(group => group.Nodes.Count == cluster.Hosts.Count
            && host.FindGroup(group.Name) is { Client.Presence.IsServingVoter: true }) == 2));

    private static async Task AssertReplicasAsync(TestCluster cluster)
    {
        foreach (ReplicaHost host in cluster.Hosts)
        {
            PartitionedStore store = await host.OpenPartitionedStoreAsync("data");
            Assert.Equal(10, await RetryAsync(
                () => store.EnumerateAsync("").CountAsync(item => Marker.IsIn(item.Value.Span)).AsTask()));
            await RetryAsync(() => store.PartitionFor("k0").PutAsync("k0", Marker.Text));
        }
    }

    private static string[] ShareOn(InMemoryFileSystem disk) =>
        Array.FindAll(Partitions, group => disk.List(DirectoryLayout.StateOf(GroupId.FromName(group))).Count > 0);

    private static async Task<int> CountAsync(ReplicaHost host)
    {
        PartitionedStore store = await host.OpenPartitionedStoreAsync("items");
        return await RetryAsync(
            () => store.EnumerateAsync("").CountAsync(item => Text(item.Key) == Text(item.Value)).AsTask());
    }

    private Task<RestoreOptions> PlanAsync(int nodes) => source.PlanAsync(nodes);

    private async Task<InMemoryFileSystem> RestoreAsync(int node, RestoreOptions options)
    {
        InMemoryFileSystem disk = new();
        await BackupArchive.RestoreAsync(source.Storage, disk, ClusterId, Member(node), options);
        return disk;
    }

    private async Task BackUpStoreAsync(TestKeys? keys = null)
    {
        await using TestCluster old = await StartSourceAsync(GroupKind.KeyValueStore);
        PartitionedStore store = await old.Node(1).OpenPartitionedStoreAsync("data");
        for (int i = 0; i < 10; i++)
        {
            await store.PartitionFor($"k{i}").PutAsync(Bytes($"k{i}"), Marker.Value(100, seed: i));
        }

        await old.Node(1).BackupAsync(_storage, new() { KeyWrapper = keys });
    }

    private async Task<InMemoryFileSystem[]> RestoreAllAsync(RestoreOptions options)
    {
        options.PlanId = (await BackupArchive.PlanRestoreAsync(_storage, ClusterId, options)).Id;
        return await Task.WhenAll(options.Members.Select(async member =>
        {
            InMemoryFileSystem disk = new();
            await BackupArchive.RestoreAsync(_storage, disk, ClusterId, member, options);
            return disk;
        }));
    }

    /// <summary>Three backups: a full one, another in a later epoch, and an increment with the data.</summary>
    public sealed class Source : IAsyncLifetime
    {
        internal MemoryStorage Storage { get; } = new();

        internal RestoreOptions EarlyPlan { get; private set; } = new();

        internal HybridTimestamp BeforeIncrement { get; private set; }

        public async ValueTask InitializeAsync()
        {
            await using TestCluster cluster = await PlacedCluster.StartAsync(2);
            ReplicaHost host = cluster.Node(1);
            await cluster.CreatePlacedAsync("items", 2, 6);
            await CreateAsync(host, "plain");
            await PutAsync(host, "plain", "old");
            await BackUpAsync(host, isIncremental: false);
            EarlyPlan = await PlanAsync(3);
            await RetryAsync(() => host.Links("plain").RaiseEpochAsync(9));
            BackupInfo full = await BackUpAsync(host, isIncremental: false);
            BeforeIncrement = new(full.Groups.SelectMany(group => group.Partitions.Append(group))
                .Max(group => group.Position.Timestamp.Value));
            await PutAsync(host, "plain", "kept");
            PartitionedStore store = await host.OpenPartitionedStoreAsync("items");
            foreach (string key in Enumerable.Range(0, 30).Select(number => $"k{number}"))
            {
                await RetryAsync(() => store.PartitionFor(key).PutAsync(key, key));
            }

            await BackUpAsync(host, isIncremental: true);
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;

        internal async Task<RestoreOptions> PlanAsync(int nodes)
        {
            RestoreOptions options = new() { Members = InMemory(nodes) };
            options.PlanId = (await BackupArchive.PlanRestoreAsync(Storage, ClusterId, options)).Id;
            return options;
        }

        private Task<BackupInfo> BackUpAsync(ReplicaHost host, bool isIncremental) => RetryAsync(async () =>
        {
            try
            {
                return await host.BackupAsync(Storage, new() { Incremental = isIncremental });
            }
            catch (BackupException error) when (error.InnerException is QuorumUnavailableException election)
            {
                throw election;
            }
        });
    }
}
