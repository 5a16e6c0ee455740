using Replication.Backup;
using Replication.Backup.Copying;
using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Grpc.Tests.Placement;
using Replication.Hosting;
using Replication.Kv;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Grpc.Tests.Continuity;

[Trait("Size", "Large")]
public sealed class RestoredCopyTests : IDisposable
{
    // Each takes a page of its own.
    private static readonly string Large = new('x', 300_000);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("replication-copy-");

    private DirectoryBackupStorage Storage => new(Path.Combine(_folder.FullName, "backups"));

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task A_copy_does_not_bring_back_a_key_whose_ttl_has_passed_since_the_backup()
    {
        SkippingClock clock = new();
        await using TestCluster cluster = await StartAsync(1, clock);
        ReplicationClient client = cluster.Connect();
        await client.KeyValueStore("kv").PutStringAsync("code", "1", TimeSpan.FromHours(1));
        await client.KeyValueStore("kv").PutStringAsync("later", "2", TimeSpan.FromHours(4));
        await Wait.UntilAsync(() => cluster[1].FindGroup("kv")!.Store!.Replica.Head!.Anchor is { IsAgreed: true });
        await client.BackupAsync(Storage);
        clock.Shift(TimeSpan.FromHours(2));

        await RestoreAsync(client, new() { Groups = ["kv"] });

        Assert.Null(await client.KeyValueStore("c").GetStringAsync("code"));
        Assert.Equal("2", await client.KeyValueStore("c").GetStringAsync("later"));
    }

    [Fact]
    public async Task A_store_comes_back_as_of_a_time_and_serves_nothing_before()
    {
        await using TestCluster cluster = await StartAsync(1);
        ReplicationClient client = cluster.Connect();
        (RemoteKeyValueStore store, RemoteKeyValueStore copy) = (client.KeyValueStore("kv"), client.KeyValueStore("c"));
        var keys = KeyFile.Create(Path.Combine(_folder.FullName, "key"));
        await store.PutStringAsync("a", Large);
        await client.BackupAsync(Storage, new() { KeyWrapper = keys });
        await store.PutStringAsync("b", Large);
        TransactionResult good = await store.CommitAsync(new KeyValueTransaction()
            .Then(TxnOperation.Put("ttl"u8.ToArray(), "1"u8.ToArray(), TimeSpan.FromDays(1))));
        string[] expected = await DescribeAsync(store);
        await store.PutStringAsync("a", "damaged");
        await client.BackupAsync(Storage, new() { KeyWrapper = keys, Incremental = true });
        RestoreOptions options = new() { Groups = ["kv"], KeyWrapper = keys, Timestamp = good.Position.Timestamp };

        await RestoreAsync(client, options, async (_, send) =>
        {
            await RefusedAsync(() => copy.GetStringAsync("a"));
            await RefusedAsync(() => copy.GetStringAsync("a", ReadConsistency.Eventual));
            await RefusedAsync(() => copy.GetStringAsync("a", ReadConsistency.BoundedStaleness(TimeSpan.FromDays(1))));
            await RefusedAsync(() => copy.GetStringAsync("a", ReadConsistency.Session()));
            await RefusedAsync(() => copy.GetStringAsync("a", ReadConsistency.Snapshot(1)));
            await RefusedAsync(async () => await copy.ListLeasesAsync());
            await RefusedAsync(
                async () =>
                    await copy.TryCommitAsync(new KeyValueTransaction().Then(TxnOperation.Get("a"u8.ToArray()))));
            await RefusedAsync(() => copy.ReadChangesAsync(new(KeyRange.All)).AsTask());
            await RefusedAsync(() => DescribeAsync(cluster[1].KeyValueStore("c")));
            await RefusedAsync(async () => await copy.PutStringAsync("early", "1"));
            await send();
            return await send();
        });

        Assert.Equal(expected, await DescribeAsync(copy));
        Assert.Single(await copy.ListLeasesAsync());
        Assert.NotEqual(0, HeadOrigin.Of(cluster[1].FindGroup("c")!.Store!.Replica.Head!).RestoredAs);
        Assert.Equal("damaged", await store.GetStringAsync("a"));
        Assert.True((await copy.PutAsync("a", "new")).Position.Epoch > good.Position.Epoch);
        Assert.True((await RestoreAsync(client, options)).WasComplete);
        options.Timestamp = null;
        await Assert.ThrowsAsync<CatalogException>(() => RestoreAsync(client, options));
        await Assert.ThrowsAsync<CatalogException>(
            () => new CopyRestore(client.Restores(), "kv", default).RunAsync(Storage, options));
        Assert.Equal("new", await copy.GetStringAsync("a"));
    }

    [Fact]
    public async Task An_interrupted_restore_of_partitions_continues_after_a_backup_a_move_and_a_restart()
    {
        await using TestCluster cluster = await StartAsync(2);
        await cluster.CreateAsync("shop", replicas: 1, partitions: 2);
        ReplicationClient client = cluster.Connect();
        var shop = await client.OpenPartitionedStoreAsync("shop");
        for (int i = 0; i < 8; i++)
        {
            await shop.Partitions[KeyOwnership.PartitionOf([(byte)('0' + i)], 2)].PutStringAsync($"{i}", Large);
        }

        string[][] expected = await Task.WhenAll(shop.Partitions.Select(DescribeAsync));
        BackupInfo first = await BackUpAsync(client);
        RestoreOptions options = new() { Groups = ["shop"] };
        HashSet<string> pages = [];
        await Assert.ThrowsAsync<IOException>(() => RestoreAsync(client, options, (step, send) =>
            Count(step) == 8 ? throw new IOException() : send()));

        await shop.Partitions[KeyOwnership.PartitionOf("0"u8, 2)].PutStringAsync("0", "later");
        BackupInfo meanwhile = await BackUpAsync(client);
        await cluster.DrainAsync(2);
        await cluster[1].DisposeAsync();
        await cluster.StartNodesAsync(1);
        await RefusedAsync(() => DescribeAsync(client.KeyValueStore("c#0/2")));
        pages.Clear();
        CopyResult result = await RestoreAsync(client, options, (step, send) =>
            Count(step) > 1 ? throw new IOException("A page was sent again.") : send());

        var copy = await client.OpenPartitionedStoreAsync("c");
        Assert.Equal(expected, await Task.WhenAll(copy.Partitions.Select(DescribeAsync)));
        Assert.Equal(first.Number, result.Backup);
        Assert.Equal(["kv", "shop"], meanwhile.Groups.Select(group => group.Name));
        Assert.Contains(meanwhile.Warnings, text => text.Contains("'c' was left out", StringComparison.Ordinal));
        Assert.Contains((await BackUpAsync(client)).Groups, group => group.Name == "c");

        int Count(RestoreStep step)
        {
            pages.UnionWith(ShippedChange.Decode(step.Page)!.Select(item => Convert.ToHexString(item.Key.Span)));
            return pages.Count;
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_restore_continues_after_a_recovery_unless_that_emptied_a_partition(int replicas)
    {
        await using TestCluster cluster = await StartAsync(2);
        await cluster.CreateAsync("shop", replicas, partitions: 2);
        ReplicationClient client = cluster.Connect(1);
        var shop = await client.OpenPartitionedStoreAsync("shop");
        await shop.Partitions[KeyOwnership.PartitionOf("k"u8, 2)].PutStringAsync("k", "v");
        string[][] expected = await Task.WhenAll(shop.Partitions.Select(DescribeAsync));
        await BackUpAsync(client);
        RestoreOptions options = new() { Groups = ["shop"] };
        await Assert.ThrowsAsync<IOException>(
            () => RestoreAsync(client, options, (step, send) => step.Opens ? throw new IOException() : send()));
        await cluster[2].DisposeAsync();

        string id = cluster.Id.ToString();
        var plan = await client.Recovery.RecoverAsync(new() { LostNodes = { 2 }, AcceptDataLoss = id }, default);

        string[] lost = [.. plan.Groups.Where(group => group.SourceNode == 0).Select(group => group.Name)];
        if (lost.Any(name => PartitionName.StoreOf(name) == "c"))
        {
            await client.Recovery.RecoverAsync(new() { Empty = { lost }, AcceptDataLoss = id }, default);
            BackupException error = await Assert.ThrowsAsync<BackupException>(() => RestoreAsync(client, options));
            Assert.Contains("has emptied", error.Message, StringComparison.Ordinal);
            return;
        }

        Assert.Equal(2, replicas);
        await RefusedAsync(() => DescribeAsync(client.KeyValueStore("c#0/2")));
        await RestoreAsync(client, options);
        var copy = await client.OpenPartitionedStoreAsync("c");
        Assert.Equal(expected, await Task.WhenAll(copy.Partitions.Select(DescribeAsync)));
    }

    [Theory]
    [InlineData(false, 1, 3)]
    [InlineData(true, 3, 3)]
    [InlineData(true, 5, 2)]
    public async Task A_log_is_cut_at_the_time_between_its_backups(bool hasEarlierBackup, long trim, int restored)
    {
        await using TestCluster cluster = await StartAsync(1);
        ReplicationClient client = cluster.Connect();
        await client.CreateStoreAsync("events", GroupKind.ReplicatedLog);
        RemoteReplicatedLog log = client.ReplicatedLog("events");
        RemoteReplicatedLog copy = client.ReplicatedLog("c");
        await log.AppendStringAsync(Large);
        await log.AppendBatchAsync([new("2"u8.ToArray(), new Dictionary<string, string> { ["h"] = "v" })]);
        await log.ClaimConsumerAsync("mail", "one", TimeSpan.FromHours(1), LogStart.At(2));
        await (hasEarlierBackup ? client.BackupAsync(Storage) : Task.CompletedTask);
        await log.AppendStringAsync(Large);
        List<LogRecord> good = await log.ReadAsync(1).ToListAsync();
        await log.AppendStringAsync("bad");
        await log.TrimAsync(trim);
        await client.BackupAsync(Storage, new() { Incremental = hasEarlierBackup });
        RestoreOptions options = new() { Groups = ["events"], Timestamp = good[^1].Timestamp };

        CopyResult result = await RestoreAsync(client, options, async (_, send) =>
        {
            await RefusedAsync(() => copy.ReadAsync(1, ReadConsistency.Eventual).ToListAsync().AsTask());
            await RefusedAsync(() => copy.SubscribeAsync(1).FirstAsync().AsTask());
            await RefusedAsync(() => copy.GetInfoAsync().AsTask());
            await RefusedAsync(async () => await copy.AppendStringAsync("early"));
            return await send();
        });

        Assert.Equal(good.Take(restored).Select(Describe), await copy.ReadAsync(1).Select(Describe).ToListAsync());
        Assert.Equal(restored < 3, result.Warnings.Count > 0);
        LogConsumerClaim? claim = await copy.ClaimConsumerAsync("mail", "two", TimeSpan.FromHours(1));
        Assert.Equal(2, (await copy.ReadAfterAsync(claim!.Cursor).FirstAsync()).Position);
        Assert.Equal(restored + 1, await copy.AppendStringAsync("next"));
        Assert.True((await RestoreAsync(client, options)).WasComplete);

        static string Describe(LogRecord record) =>
            $"{record.Position} {record.Timestamp} {record.Value.Length} {string.Concat(record.Headers)}";
    }

    [Fact]
    public async Task A_store_in_etcd_mode_keeps_it_and_jumps_although_leaders_change()
    {
        await using TestCluster cluster = await StartAsync(3);
        ReplicationClient client = cluster.Connect();
        KeyValueStore store = cluster[1].KeyValueStore("kv");
        await PlacedGroups.RetryAsync(async () =>
        {
            await new StoreWriter(store.Replica)
                .ExecuteAsync(StoreCommand.Of(StoreCommandKind.EnableEtcd), stamp: null, "", default);
            (await store.PutAsync("a", Large)).EnsureCommitted();
            (await store.PutAsync("b", Large)).EnsureCommitted();
            await client.BackupAsync(Storage);
        });
        int steps = 0;

        await RestoreAsync(client, new() { Groups = ["kv"] }, async (_, send) =>
        {
            await Wait.UntilAsync(
                () => Enumerable.Range(1, 3).All(node => cluster[node].FindGroup("c") is not null));
            Task<RestoreStatus> sent = send();
            await PlacedGroups.RetryAsync(() => client.TransferLeadershipAsync("c", new((steps++ % 3) + 1)));
            return await sent;
        });

        Assert.Equal(await DescribeAsync(client.KeyValueStore("kv")), await DescribeAsync(client.KeyValueStore("c")));
        await Wait.UntilAsync(() => Enumerable.Range(1, 3).All(node =>
            cluster[node].FindGroup("c")!.Store!.Replica.Head
                is { IsEtcd: true, IsPrimary: true, Revision: > 1L << 36 }));
    }

    [Fact]
    public async Task A_copy_has_the_indexes_of_its_original()
    {
        await using TestCluster cluster = await StartAsync(1);
        ReplicationClient client = cluster.Connect();
        IndexDefinition index = new("u/", "n", [new("n", IndexMemberType.Number)], isUnique: true);
        await client.KeyValueStore("kv").PutStringAsync("u/a", """{"n":1}""");
        await cluster[1].KeyValueStore("kv").CreateIndexAsync(index);
        await BackUpAsync(client);

        await RestoreAsync(client, new() { Groups = ["kv"] });

        KeyValueStore copy = cluster[1].KeyValueStore("c");
        Assert.Single((await copy.ReadIndexAsync(new(index) { Match = ["1"] })).Items);
        Assert.Equal("n", (await Assert.ThrowsAsync<KeyValueStoreException>(
            () => copy.PutStringAsync("u/b", """{"n":1.0}"""))).IndexName);
    }

    private static async Task<TestCluster> StartAsync(int nodes, TimeProvider? time = null)
    {
        TestCluster cluster = await new TestCluster(TestCluster.OnLoopback(nodes))
        {
            Id = Guid.NewGuid(),
            Time = time ?? TimeProvider.System,
        }.StartAllAsync();
        await Wait.UntilAsync(
            () => Enumerable.Range(1, nodes).All(node => cluster[node].Router.View.Catalog.HasRecord));
        return cluster;
    }

    private static async Task<string[]> DescribeAsync(IKeyValueStore store) =>
    [
        .. (await store.ReadRangeAsync(new(KeyRange.All))).Items.Select(item =>
            $"{Convert.ToHexString(item.Key.Span)} {item.Value.Length} {item.ModRevision} {item.LeaseId}"),
    ];

    private static async Task RefusedAsync(Func<Task> call) => Assert.Contains(
        "'c' is being restored", (await Assert.ThrowsAnyAsync<ReplicationException>(call)).Message,
        StringComparison.Ordinal);

    // Some group may be in an election.
    private async Task<BackupInfo> BackUpAsync(ReplicationClient client)
    {
        BackupInfo? backup = null;
        await PlacedGroups.RetryAsync(async () => backup = await client.BackupAsync(Storage));
        return backup!;
    }

    private Task<CopyResult> RestoreAsync(
        ReplicationClient client, RestoreOptions options,
        Func<RestoreStep, Func<Task<RestoreStatus>>, Task<RestoreStatus>>? around = null) =>
        new CopyRestore(new Intercepted(client.Restores(), around ?? ((_, send) => send())), "c", default)
            .RunAsync(Storage, options);

    private sealed class Intercepted(
        IRestoreCluster inner, Func<RestoreStep, Func<Task<RestoreStatus>>, Task<RestoreStatus>> around)
        : IRestoreCluster
    {
        public Task<RestoreOrigin?> FindAsync(string name, CancellationToken token) => inner.FindAsync(name, token);

        public Task CreateAsync(string name, GroupState original, RestoreOrigin origin, CancellationToken token) =>
            inner.CreateAsync(name, original, origin, token);

        public Task<RestoreStatus> RunAsync(string group, RestoreStep step, CancellationToken token) =>
            around(step, () => inner.RunAsync(group, step, token));
    }
}
