using Replication.Geo;
using Replication.Geo.State;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Geo.Merging;

public sealed class ActiveActiveTests
{
    private const string Link = "m";
    private static readonly ReadConsistency Local = ReadConsistency.ConsistentPrefix;

    [Fact]
    public async Task Three_clusters_merge_their_writes_after_a_partition_and_a_leader_restart()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east", nodes: 3), await sites.AddAsync("west"));
        Site north = await sites.AddAsync("north");
        await JoinAsync(west, east);
        await JoinAsync(west, east);
        await east.Store.RunAsync(Increment("c", 100), Put("s1", ""), Put("s2", ""));
        await JoinAsync(north, west);
        await ExpectAsync("c=100 s1= s2=", east, west, north);

        (west.IsCutOff, north.IsCutOff) = (true, true);
        await east.Store.RunAsync(Increment("c", 1), Put("r", "east"), Put("s1", ""));
        await east.RestartAsync();
        await west.Store.RunAsync(Increment("c", 20), Put("r", "west"), Delete("s1"), Delete("s2"));
        TransactionResult last = await north.Store.RunAsync(Increment("c", -3));
        (west.IsCutOff, north.IsCutOff) = (false, false);

        await ExpectAsync("c=118 r=west s1=", east, west, north);
        Assert.True((await north.Store.WatchKeyAsync("s2", last.Revision).FirstAsync()).IsDelete);
        MergeConflict conflict = Assert.Single(await east.Links.ReadConflictsAsync().ToArrayAsync());
        Assert.Equal((west.Cluster.Id, "west"), (conflict.Winner.ClusterId, Text(conflict.Winner.Value)));
        Assert.Equal((east.Cluster.Id, "east"), (conflict.Loser.ClusterId, Text(conflict.Loser.Value)));
        GroupLinks follower = (await east.Cluster.FollowerAsync()).Links(Store);
        await UntilAsync(async () =>
            (await follower.GetStatusAsync()).Links.Count(link => link is { Lag: 0, Rpo: { }, Error: null }) == 2);

        Site south = await sites.AddAsync("south");
        await FailsAsync(LinkError.WrongState, JoinAsync(south, east));
        north.IsCutOff = true;
        await east.Links.RemovePeerAsync(Link, north.Cluster.Id);
        await FailsAsync(LinkError.WrongState, JoinAsync(south, east));
        await west.Links.RemovePeerAsync(Link, north.Cluster.Id);
        await JoinAsync(south, east);
        await ExpectAsync("c=118 r=west s1=", south);
    }

    [Fact]
    public async Task Merged_keys_refuse_what_cannot_hold_across_clusters_and_other_keys_do_not()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);
        KeyValueStore store = east.Store;
        long lease = (await store.GrantLeaseAsync(StoreSteps.Hour)).Id;
        Func<Task>[] refused =
        [
            () => store.GetStringAsync("r"), () => store.CountAsync(), () => store.RunAsync(Get("r")),
            () => store.GetStringAsync("r", ReadConsistency.BoundedStaleness(StoreSteps.Hour)),
            () => store.MultiGetAsync([Bytes("own"), Bytes("r")]).AsTask(),
            () => store.TryCompareAndSetAsync(Bytes("r"), null, Bytes("1")).AsTask(),
            () => store.TryCommitAsync(StoreSteps.Txn(Put("own", "1")).If(TxnCondition.Absent("r"))).AsTask(),
            () => store.PutAsync("r", "1", StoreSteps.Hour), () => store.PutAsync("s", "", leaseId: lease),
            () => store.TryAppendAsync(Bytes("r"), Bytes("1")).AsTask(), () => store.IncrementAsync("r"),
            () => store.PutAsync("s", "1"), () => store.RunAsync(Put("own", "1"), Delete("c"), Increment("c")),
        ];
        foreach (Func<Task> call in refused)
        {
            Assert.Equal(StoreError.NotMergeable, (await Assert.ThrowsAsync<KeyValueStoreException>(call)).Error);
        }

        Assert.Equal("", await store.DumpAsync(Local));
        Exception?[] puts = await Task.WhenAll(Enumerable.Range(0, 200).Select(i =>
            Record.ExceptionAsync(() => store.PutStringAsync(i % 10 == 0 ? $"c{i}" : $"r{i}", "1")).AsTask()));
        Assert.All(puts, (error, i) => Assert.Equal(i % 10 == 0, error is not null));

        Assert.Equal(WriteOutcome.Committed, (await store.CompareAndSetAsync(Bytes("own"), null, Bytes("1"))).Outcome);
        ReadConsistency either = ReadConsistency.Linearizable.WithFallback(Local);
        Assert.Equal(ReadLevel.Linearizable, (await store.GetAsync("own", either)).Level);
        Assert.Equal(ReadLevel.ConsistentPrefix, (await store.GetAsync("r1", either)).Level);
        await store.PutAsync("r", new byte[1 << 20]);
        await UntilAsync(async () => (await west.Store.GetAsync("r", Local)).Value.Length == 1 << 20);
        Assert.Equal(181, await west.Store.CountAsync("", either));
    }

    [Fact]
    public async Task A_link_that_cannot_work_is_refused_and_changes_nothing()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        Site small = await sites.AddAsync("small", configure: options => options.KeyValue.ValueBytesMax = 100);
        Site used = await sites.AddAsync("used");
        await used.Store.PutAsync("c1", "1");

        await FailsAsync(LinkError.WrongCluster, JoinAsync(east, east));
        await FailsAsync(LinkError.WrongCluster, JoinAsync(west, east, link => link with { Target = used.Address }));
        await FailsAsync(LinkError.WrongCluster, JoinAsync(
            west, east, link => link with { Source = east.Address with { ClusterId = used.Cluster.Id } }));
        await FailsAsync(LinkError.Invalid, JoinAsync(west, east, link => link with { Rules = [] }));
        await FailsAsync(LinkError.Incompatible, JoinAsync(small, east));
        await FailsAsync(LinkError.Incompatible, JoinAsync(east, small));
        await FailsAsync(LinkError.NotEmpty, JoinAsync(used, east));
        await FailsAsync(LinkError.NotEmpty, JoinAsync(east, used));
        Assert.All([east, west, small, used], site => Assert.Null(site.Status.ActiveActive));

        await JoinAsync(west, east);
        await used.Store.DeleteAsync("c1");
        await FailsAsync(
            LinkError.Incompatible, JoinAsync(used, east, link => link with { Rules = [new("c", MergeType.Set)] }));
        await FailsAsync(LinkError.WrongState, JoinAsync(east, used));
        await FailsAsync(LinkError.WrongState, used.Links.CreateAsync(used.From(east)));
        await FailsAsync(LinkError.WrongState, east.Links.CreateAsync(east.From(used)));
        await FailsAsync(LinkError.WrongState, east.Links.FailoverAsync(Link));
        Assert.Equal([1, 1, 0], new[] { east, west, used }.Select(site => site.Status.Links.Count));
    }

    [Fact]
    public async Task A_cluster_that_was_absent_too_long_is_seeded_again_and_counters_stay_exact()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east, Impatient);
        await west.Store.RunAsync(Increment("c", 5), Put("r", "1"));
        await ExpectAsync("c=5 r=1", east);
        await west.Links.PauseAsync(Link);
        await east.Store.DeleteAsync("r");
        await east.UntilAsync(status => status.ActiveActive!.Tombstones == 0);
        await west.Links.ResumeAsync(Link);
        await west.UntilAsync(status =>
            status.Links[0].Error?.Contains("must be seeded again", StringComparison.Ordinal) == true);
        await FailsAsync(LinkError.Compacted, JoinAsync(west, east, Impatient));

        await west.Links.DeleteAsync(Link);
        Assert.Empty(east.Status.Links);
        Assert.Equal("1", await west.Store.GetStringAsync("r"));
        await west.Store.DeleteRangeAsync(KeyRange.All);
        await east.Links.PauseAsync(Link);
        await JoinAsync(west, east, Impatient);
        Assert.Equal(1, await west.Store.IncrementAsync("c"));
        await west.UntilAsync(status => status.Links is [{ IsPaused: true, Lag: > 0, Rpo: null }]);
        await east.Links.ResumeAsync(Link);
        await ExpectAsync("c=6", east, west);

        static ActiveActiveLink Impatient(ActiveActiveLink link) => link with { MaxAbsence = TimeSpan.FromSeconds(1) };
    }

    [Fact]
    public async Task A_timestamp_far_in_the_future_pauses_the_link_until_it_is_resumed()
    {
        await using Sites sites = new();
        SkippingClock slow = new();
        slow.Shift(-StoreSteps.Hour);
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west", time: slow));
        await JoinAsync(west, east);
        await east.Store.PutAsync("r", "1");
        await west.UntilAsync(status => status.Links[0].IsPaused);
        slow.Shift(StoreSteps.Hour);
        await west.RestartAsync();

        Assert.Contains("in the future", west.Status.Links[0].Error, StringComparison.Ordinal);
        Assert.Null(await west.Store.GetStringAsync("r", Local));
        await west.Links.ResumeAsync(Link);
        await ExpectAsync("r=1", west);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backlog_takes_several_batches_per_request_if_both_ends_can(bool hasOlderEnd)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);
        (int batches, int most) = (0, 0);
        west.OnStream = request =>
        {
            batches = 0;
            return hasOlderEnd ? request with { PullBytes = null } : request;
        };
        west.OnMessage = message =>
        {
            most = Math.Max(most, LinkMessage.Decode(message).Payload.IsEmpty ? 0 : ++batches);
            return Task.CompletedTask;
        };
        await west.Links.PauseAsync(Link);
        for (int key = 0; key < 40; key++)
        {
            await east.Store.PutAsync($"r{key}", new string('v', 100_000));
        }

        await west.Links.ResumeAsync(Link);

        await UntilAsync(async () => await west.Store.GetStringAsync("r39", Local) is not null);
        Assert.Equal((40, hasOlderEnd), (await west.Store.EnumerateAsync("r", Local).CountAsync(), most == 1));
    }

    internal static async Task JoinAsync(
        Site site, Site source, Func<ActiveActiveLink, ActiveActiveLink>? change = null)
    {
        ActiveActiveLink link = new(Link, source.Address, MergeReplica.Rules) { Target = site.Address };
        await site.Links.CreateActiveActiveAsync(change?.Invoke(link) ?? link);
    }

    private static async Task FailsAsync(LinkError error, Task call) =>
        Assert.Equal(error, (await Assert.ThrowsAsync<LinkException>(() => call)).Error);

    internal static Task ExpectAsync(string keys, params Site[] sites) =>
        Task.WhenAll(sites.Select(site => UntilAsync(async () => keys == string.Join(' ', await site.Store
            .EnumerateAsync("", Local).Select(item => $"{Text(item.Key)}={Text(item.Value)}").ToArrayAsync()))));
}
