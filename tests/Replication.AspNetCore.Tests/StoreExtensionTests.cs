using Recipes;
using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests;

[Collection(nameof(SharedCluster))]
public sealed class StoreExtensionTests(SharedCluster.Nodes cluster)
{
    private static readonly RangeQuery InPairs = new(KeyRange.Prefix("k/")) { Limit = 2 };

    [Theory, InlineData(false), InlineData(true)]
    public async Task The_documented_examples_work(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        using StringWriter feed = new();
        StorePosition start = (await store.GetAsync("price")).Position;
        await ConsistencyRecipes.WriteDurablyAsync(store);
        Assert.True(await ConsistencyRecipes.WriteTentativelyAsync(store, default));
        await ConsistencyRecipes.ReadFeedAsync(store, start, feed);
        Assert.Equal("put orders/1", feed.ToString().Trim());
        Assert.Equal((1, new Order("tea", 1)), await TransactionRecipes.UpdateAsync(store));
        Assert.Equal((2, new Order("tea", 2)), await TransactionRecipes.UpdateAsync(store));
        Assert.Equal("tea", await ConsistencyRecipes.UseSessionAsync(store, await cluster.ResetAsync(!remote)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Concurrent_updates_all_apply_and_keep_the_time_to_live(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        await store.PutJsonAsync("n", 0, Hour);
        long lease = (await store.GetAsync("n")).LeaseId;

        int[] values =
            await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => store.UpdateJsonAsync<int>("n", n => n + 1)));

        Assert.Equal(Enumerable.Range(1, 12), values.Order());
        Assert.Equal(lease, (await store.GetAsync("n")).LeaseId);
        Assert.Equal(Hour, (await store.GetLeaseAsync(lease))?.Ttl);
        await store.UpdateAsync("n", _ => null);
        Assert.Null(await store.GetStringAsync("n"));
    }

    [Fact]
    public async Task The_documented_loops_work()
    {
        IKeyValueStore store = await cluster.ResetAsync(true);
        await store.PutAsync("orders/1", "v");
        using CancellationTokenSource stop = new();
        (int loaded, int changed, int terms) = (0, 0, 0);
        Task mirror = WatchRecipes.MirrorAsync(
            store, items => loaded += items.Count, changes => changed += changes.Count, stop.Token);
        await UntilAsync(() => loaded == 1);
        Task leading = LeaseRecipes.LeadAsync(store, term => Task.Delay(++terms * Hour, term), stop.Token);
        await UntilAsync(() => terms >= 1);

        await store.DeleteRangeAsync(KeyRange.All);

        await UntilAsync(() => changed == 1 && terms >= 2);
        await stop.CancelAsync();
        await leading;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => mirror);
    }

    [Fact]
    public async Task An_indeterminate_update_is_not_repeated()
    {
        InterceptedStore store = new(await cluster.ResetAsync(false)) { CommitResponsesToLose = 1 };
        var error = await Assert.ThrowsAsync<WriteFailedException>(() => store.UpdateStringAsync("a", v => v + "x"));
        Assert.Equal((WriteOutcome.Indeterminate, "x"), (error.Outcome, await store.GetStringAsync("a")));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_range_is_deleted_in_one_revision_and_a_prefix_in_steps(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        await FillAsync(store, 2500);
        long revision = (await store.PutAsync("k0", "stays")).Revision;

        Assert.Equal(1111, await store.DeleteRangeAsync(KeyRange.Prefix("k/1")));
        Assert.Equal(revision + 1, (await store.GetAsync("k0")).Revision);
        Assert.Equal(1389, await store.DeletePrefixAsync("k/"));
        await Assert.ThrowsAsync<ArgumentException>(() => store.DeletePrefixAsync(""));
        Assert.Equal(1, await store.CountAsync());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task All_pages_come_from_the_first_revision(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        foreach (bool reverse in new[] { false, true })
        {
            await FillAsync(store, 5);
            string seen = "";
            await foreach (var item in store.EnumerateAsync(InPairs with { Reverse = reverse, KeysOnly = reverse }))
            {
                seen += item.KeyAsString()[2..] + item.ValueAsString();
                await store.DeletePrefixAsync("k/");
            }

            Assert.Equal(reverse ? "43210" : "0v1v2v3v4v", seen);
        }
    }

    [Fact]
    public async Task A_scan_holds_history_until_it_is_disposed()
    {
        await using LocalStore local =
            await LocalStore.CreateInMemoryAsync(new KeyValueStoreOptions { MaxHistoryBytes = 64 << 10 });
        InterceptedStore store = new(local);
        await FillAsync(store, 5000);
        await using (var pages = store.EnumeratePagesAsync(InPairs).GetAsyncEnumerator())
        {
            await pages.MoveNextAsync();
            await UntilAsync(() => store.Holds.Count == 1);
            for (int i = 0; i < 8; i++)
            {
                await store.PutAsync("large", new byte[64 << 10]);
            }

            await UntilAsync(async () => !await pages.MoveNextAsync() || store.Holds.Count >= 2);
        }

        await UntilAsync(() => store.Holds.Contains(TimeSpan.Zero));
        Assert.Equal([5 * Minute, 5 * Minute, TimeSpan.Zero], store.Holds.ToArray()[^3..]);
    }

    [Fact]
    public async Task A_scan_does_not_wait_for_its_hold()
    {
        InterceptedStore store = new(await cluster.ResetAsync(false)) { HoldGate = new TaskCompletionSource().Task };
        await FillAsync(store, 5);
        Assert.Equal(5, await store.EnumerateAsync(InPairs).CountAsync().AsTask().WaitAsync(Minute));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_watch_selects_a_key_or_a_prefix(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        long first = (await store.PutAsync("a", "1")).Revision;
        await store.PutAsync("b", "2");
        await store.PutAsync("ab", "3");
        await store.DeleteAsync("a");

        Assert.Equal([0, 3], await store.WatchKeyAsync("a", first).Take(2).Select(Offset).ToListAsync());
        Assert.Equal([0, 2, 3], await store.WatchPrefixAsync("a", first).Take(3).Select(Offset).ToListAsync());

        long Offset(KeyValueChange change) => change.Revision - first;
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Views_supply_the_level_and_the_durability(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        InterceptedStore inner = new(store);
        IKeyValueStore view = inner.WithDurability(WriteDurability.All).WithConsistency(ReadConsistency.Eventual);

        Assert.Equal(WriteDurability.All, (await view.PutAsync("a"u8.ToArray(), "1"u8.ToArray())).Durability);
        var error = await Assert.ThrowsAsync<WriteFailedException>(
            () => view.WithDurability(WriteDurability.Regions(2)).IncrementAsync("a"));
        Assert.Equal(RejectReason.CopyRuleUnmet, error.Reason);
        await Task.WhenAll(
            view.GetStringAsync("b"), view.GetBytesAsync("b"), view.GetJsonAsync<int>("b"),
            view.GetMessagePackAsync<int>("b"));
        Assert.Equal(Enumerable.Repeat(ReadConsistency.Eventual, 4), inner.Reads);
        Assert.Equal(ReadLevel.Linearizable, (await view.GetAsync("a", ReadConsistency.Linearizable)).Level);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_session_view_passes_its_token_on_and_keeps_retries_exact(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        InterceptedStore inner = new(store);
        IKeyValueStore view = inner.WithSession();
        RequestId request = (await view.OpenSessionAsync()).Next();

        var first = (await view.AppendAsync("a"u8.ToArray(), "x"u8.ToArray(), request)).EnsureCommitted();
        Assert.Equal("x", await view.GetStringAsync("a"));
        Assert.Equal(ReadConsistency.Session(first.SessionToken), Assert.Single(inner.Reads));
        (await view.AppendAsync("a"u8.ToArray(), "x"u8.ToArray(), request)).EnsureCommitted();
        Assert.Equal("x", await view.GetStringAsync("a"));
    }

    [Fact]
    public async Task A_session_token_covers_a_revoke_and_a_tentative_outcome()
    {
        StoreSession session = new();
        IKeyValueStore view = (await cluster.ResetAsync(true)).WithSession(session);
        LeaseInfo lease = await view.GrantLeaseAsync(Hour);
        TentativeOutcome put = await view.WaitForOutcomeAsync(await view.WriteTentativeAsync(
            new KeyValueTransaction().Then(TxnOperation.Put("a", "1", leaseId: lease.Id))));
        Assert.Equal(SessionToken.At(put.Position), session.Token);

        await view.RevokeLeaseAsync(lease.Id);

        SessionToken deleted = SessionToken.At(put.Position with { Revision = put.Position.Revision + 1 });
        Assert.Equal(session.Token, session.Token.Merge(deleted));
    }

    [Fact]
    public async Task A_session_with_a_full_token_reads_linearizably()
    {
        SessionToken full = Enumerable.Range(1, SessionToken.MaxStores)
            .Select(id => SessionToken.At(new(id, 1, 1, default))).Aggregate((all, next) => all.Merge(next));
        IKeyValueStore view = (await cluster.ResetAsync(false)).WithSession(new(full));
        await view.PutAsync("a", "1");
        Assert.Equal(ReadLevel.Linearizable, (await view.GetAsync("a")).Level);
    }

    private static async Task FillAsync(IKeyValueStore store, int count)
    {
        foreach (int[] chunk in Enumerable.Range(0, count).Chunk(1000))
        {
            KeyValueBatch batch = new();
            Array.ForEach(chunk, i => batch.Put(((StoreBytes)$"k/{i}").Memory, "v"u8.ToArray()));
            (await store.WriteAsync(batch)).EnsureCommitted();
        }
    }
}
