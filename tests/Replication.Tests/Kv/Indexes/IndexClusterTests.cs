using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using static Replication.Tests.Kv.Indexes.IndexModel;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Indexes;

[Trait("Size", "Large")]
public sealed class IndexClusterTests
{
    private static readonly ReadConsistency Local = ReadConsistency.ConsistentPrefix;

    [Fact]
    public async Task Of_concurrent_puts_with_one_value_exactly_one_commits_and_the_others_name_the_index()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        KeyValueStore[] stores = [.. cluster.Hosts.Select(host => host.Kv())];
        Assert.Equal(new(Email, IndexState.Ready) { IsEnforced = true }, await stores[0].CreateIndexAsync(Email));

        Exception?[] errors = await Task.WhenAll(Enumerable.Range(0, 900).Select(i =>
            Record.ExceptionAsync(() => stores[i % 3].PutStringAsync($"u/{i}", User(i / 9))).AsTask()));

        Assert.All(errors.Chunk(9), rivals => Assert.Single(rivals, error => error is null));
        Assert.All(errors.OfType<Exception>().Select(Assert.IsType<KeyValueStoreException>), error => Assert.Equal(
            (StoreError.UniqueViolation, "email", false), (error.Error, error.IndexName, error.IsSafeToRetry)));
        Assert.Equal(100, (await stores[1].ReadRangeAsync(new(KeyRange.All))).Count);
        await AssertMatchesScanAsync(stores[2], [Email]);
    }

    [Fact]
    public async Task A_build_resumes_after_power_losses_while_writes_and_expiry_go_on()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(3);
        KeyValueStore store = await cluster.KvAsync();
        await LoadAsync(store, 12_000);
        await store.PutAsync("u/00001", User(1), TimeSpan.FromSeconds(1));
        Assert.Equal(IndexState.Building, (await store.CreateIndexAsync(ByTeam)).State);
        await store.CreateIndexAsync(Email);
        for (int round = 0; round < 2; round++)
        {
            int leader = (await cluster.LeaderAsync()).NodeId.Value;
            await cluster.StartNodeAsync(leader, await cluster.CutPowerAsync(leader));
            store = await cluster.KvAsync();
            await store.PutStringAsync($"u/0000{round + 2}", User(20_000 + round));
            await store.PutStringAsync($"u/z{round}", User(30_000 + round));
        }

        await UntilAsync("the expiry", async () => await store.GetStringAsync("u/00001") is null);
        foreach (ReplicaHost host in cluster.Hosts)
        {
            await AssertMatchesScanAsync(host.Kv(), [ByTeam, Email]);
        }
    }

    [Fact]
    public async Task Existing_duplicates_are_listed_and_stop_no_write_until_they_are_gone()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        await store.PutStringAsync("u/a", User(1));
        long past = (await store.PutAsync("u/b", User(1))).Revision;

        Assert.Equal(
            new(Email, IndexState.Invalid) { DuplicateValues = 1, ScannedKeys = 2 },
                await store.CreateIndexAsync(Email));
        await store.PutStringAsync("u/c", User(1));
        await FailsAsync(StoreError.IndexInvalid, store.ReadIndexAsync(new(Email)).AsTask());
        Assert.Equal(3, (await store.ReadIndexAsync(new(Email) { ProblemsOnly = true })).Count);

        await store.WriteAsync(new KeyValueBatch().Delete(Bytes("u/a")).Put(Bytes("u/b"), Bytes(User(2))));
        await FailsAsync(StoreError.UniqueViolation, store.PutStringAsync("u/a", User(1)));
        await AssertMatchesScanAsync(store, [Email], ReadConsistency.Snapshot(past));

        Assert.Equal((true, false), (await store.DropIndexAsync(Email), await store.DropIndexAsync(Email)));
        await store.PutStringAsync("u/a", User(1));
        await FailsAsync(StoreError.IndexNotFound, store.ReadIndexAsync(new(Email)).AsTask());
    }

    [Fact]
    public async Task Limits_give_clear_errors_and_a_changed_definition_is_another_index()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        for (int i = 0; i < 32; i++)
        {
            await store.CreateIndexAsync(new("u/", "same", [new($"m{i}", IndexMemberType.String)]));
        }

        Assert.Contains("32 indexes",
            await FailsAsync(StoreError.TooManyIndexes, store.CreateIndexAsync(Email).AsTask()));
        Assert.Contains("1024 bytes", await FailsAsync(
            StoreError.IndexValueTooLarge, store.PutStringAsync("u/a", $$"""{"m9":"{{new('x', 1023)}}"}""")));
        await Assert.ThrowsAsync<ArgumentException>(
            () => store.CreateIndexAsync(new("_", "n", Email.Members)).AsTask());
        Assert.Empty((await store.ReadRangeAsync(new(KeyRange.All))).Items);
    }

    [Fact]
    public async Task A_standby_gets_the_indexes_serves_lookups_and_enforces_them_after_a_failover()
    {
        await using Sites sites = new();
        Site[] all = await Task.WhenAll(sites.AddAsync("east"), sites.AddAsync("west", 3));
        (Site east, Site west) = (all[0], all[1]);
        await LoadAsync(east.Store, 3000);
        await east.Store.CreateIndexAsync(Email);
        await AssertMatchesScanAsync(east.Store, [Email]);

        await west.FollowAsync(east);
        Assert.Equal(IndexState.Ready, Assert.Single((await west.Store.ListIndexesAsync(Local)).Indexes).State);
        await east.Store.CreateIndexAsync(Seat);
        await east.Store.CreateIndexAsync(ByTeam);
        await east.Store.DropIndexAsync(Seat);
        await AssertMatchesScanAsync(east.Store, [Email, ByTeam]);
        SessionToken token = (await east.Store.PutAsync("u/00007", User(7000))).SessionToken;
        await AssertMatchesScanAsync(west.Store, [Email, ByTeam], ReadConsistency.Session(token));
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.ReadIndexAsync(new(Email)).AsTask());
        await Assert.ThrowsAsync<NotPrimaryException>(() => west.Store.CreateIndexAsync(Seat).AsTask());

        east.IsCutOff = true;
        await east.Store.PutStringAsync("u/lost", User(8000));
        await east.Store.CreateIndexAsync(Seat);
        await west.Links.FailoverAsync(Site.Link);
        await FailsAsync(StoreError.UniqueViolation, west.Store.PutStringAsync("u/new", User(7000)));
        await west.Store.PutStringAsync("u/new", User(8000));

        east.IsCutOff = false;
        await east.UntilAsync(status => status.Role == GeoRole.Fenced);
        await east.Links.FailbackAsync(Site.Link);
        await east.CatchUpAsync(west);
        await AssertMatchesScanAsync(east.Store, [Email, ByTeam], Local);
    }

    [Fact]
    public async Task Indexes_that_change_during_the_first_copy_reach_the_standby()
    {
        await using Sites sites = new();
        Site[] all = await Task.WhenAll(sites.AddAsync("east"), sites.AddAsync("west"));
        (Site east, Site west) = (all[0], all[1]);
        await LoadAsync(east.Store, 100);
        await east.Store.CreateIndexAsync(ByTeam);
        west.OnMessage = async message =>
        {
            if (LinkMessage.Decode(message).Seed is not null && await east.Store.DropIndexAsync(ByTeam))
            {
                await east.Store.CreateIndexAsync(Email);
            }
        };

        await west.FollowAsync(east);

        await AssertMatchesScanAsync(west.Store, [Email], Local);
    }

    [Fact]
    public async Task Merged_keys_are_indexed_but_never_uniquely()
    {
        await using Sites sites = new();
        Site[] all = await Task.WhenAll(sites.AddAsync("east"), sites.AddAsync("west"));
        (Site east, Site west) = (all[0], all[1]);
        ActiveActiveLink link = new("mesh", east.Address, [new("u/", MergeType.Register)]) { Target = west.Address };
        await east.Store.CreateIndexAsync(Email);
        LinkException error = await Assert.ThrowsAsync<LinkException>(() => west.Links.CreateActiveActiveAsync(link));
        Assert.Contains("unique index 'email'", error.Message);

        await east.Store.DropIndexAsync(Email);
        await west.Links.CreateActiveActiveAsync(link);
        await FailsAsync(StoreError.NotMergeable, west.Store.CreateIndexAsync(Email).AsTask());
        await west.Store.CreateIndexAsync(ByTeam);
        await east.Store.PutStringAsync("u/a", User(1));
        await UntilAsync("the merge", async () => (await west.Store.ReadIndexAsync(new(ByTeam), Local)).Count == 1);
    }

    internal static string User(int number) =>
        $$$"""{"email":"a{{{number}}}@x","team":"t{{{number % 3}}}","rank":{"n":{{{(number % 7) - 3}}}}}""";

    internal static async Task LoadAsync(IKeyValueStore store, int count)
    {
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(1000))
        {
            KeyValueBatch batch = new();
            Array.ForEach(numbers, number => batch.Put(Bytes($"u/{number:D5}"), Bytes(User(number))));
            (await store.WriteAsync(batch)).EnsureCommitted();
        }
    }

    internal static async Task<string> FailsAsync(StoreError expected, Task call)
    {
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(() => call);
        Assert.Equal(expected, error.Error);
        return error.Message;
    }
}
