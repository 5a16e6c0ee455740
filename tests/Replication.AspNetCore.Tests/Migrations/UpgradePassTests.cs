using System.Diagnostics;
using System.Text;
using Recipes;
using Replication.AspNetCore.Tests.Values;
using Replication.Indexing;

namespace Replication.AspNetCore.Tests.Migrations;

/// <summary>The pass that stores upgrades.</summary>
public sealed class UpgradePassTests : StoredJson
{
    private JsonCollection<OldSaver> Old => Items<OldSaver>();

    [Fact]
    public async Task It_keeps_expiries_and_etags_and_does_nothing_twice()
    {
        JsonItem<OldSaver> added = (await Old.WithExpiry(Waiting.Hour).AddAsync("1", new("Ada  Byron ", 0))).Item!;
        LeaseInfo lease = await Store.GrantLeaseAsync(Waiting.Hour);
        await Store.PutAsync("c/2", """{"name":"Eve"}""", leaseId: lease.Id);
        JsonCollection<Saver> savers = New().WithoutExpiry();

        Assert.Equal(new() { IsComplete = true, Checked = 2, Upgraded = 2 }, await savers.UpgradeItemsAsync());
        Assert.Equal(new() { IsComplete = true, Checked = 2 }, await savers.UpgradeItemsAsync());

        JsonItem<OldSaver> read = (await Old.GetAsync("1"))!;
        Assert.Equal((added.Value, added.ExpiresAt), (read.Value, read.ExpiresAt));
        Assert.Equal(lease.Id, (await Store.GetExpiryAsync("c/2")).Lease?.Id);
        Assert.True((await Old.ReplaceAsync("1", read.Value, added.ETag)).Succeeded);
        Assert.False((await Old.ReplaceAsync("1", read.Value, added.ETag)).Succeeded);
    }

    [Fact]
    public async Task A_write_that_leaves_the_bytes_alone_still_ends_the_former_etag()
    {
        string etag = (await Old.AddAsync("1", new("Ada Byron", 0))).Item!.ETag;
        await New().UpgradeItemsAsync();

        Assert.True((await Old.ReplaceAsync("1", new("Ada Byron", 0), etag)).Succeeded);
        Assert.Equal(JsonWriteStatus.ETagMismatch, (await New().DeleteAsync("1", etag)).Status);
    }

    [Fact]
    public async Task It_loses_no_write_that_comes_between_its_read_and_its_own()
    {
        await Old.AddAsync("1", new("Ada Byron", 0));
        int runs = 0;
        JsonCollection<Saver> racing = Items<Saver>().WithUpgrade("split", json =>
        {
            Names.Split(json);
            if (runs++ == 0)
            {
                Task.Run(() => Old.UpsertAsync("1", new("Ada King", 7))).Wait();
            }
        });

        Assert.Equal(1, (await racing.UpgradeItemsAsync()).Upgraded);
        Assert.Equal(new("Ada", "King", 7), (await Items<Saver>().GetAsync("1"))!.Value);
    }

    [Fact]
    public async Task It_limits_its_rate_resumes_and_then_follows_old_instances()
    {
        await Task.WhenAll(Enumerable.Range(100, 60).Select(id => Old.AddAsync($"{id}", new($"A {id}", 0))));
        LoggedEvents log = new();
        using CancellationTokenSource first = new(), second = new();
        long start = Stopwatch.GetTimestamp();
        Task slow = New(rate: 10).RunUpgradesAsync(log, first.Token);
        await UntilAsync(async () => (await New().GetUpgradeProgressAsync()).Checked > 0);
        Task next = New().RunUpgradesAsync(log, second.Token);
        Assert.Single(log.With(3840));
        Assert.InRange(Stopwatch.GetElapsedTime(start).TotalSeconds, 0.9, double.MaxValue);

        // Only a pass that started over would count fewer items.
        await Old.DeleteAsync("100", "*");
        await Old.UpsertAsync("101", new("B 101", 0));
        await first.CancelAsync();
        await slow;
        await UntilAsync(async () => (await New().GetUpgradeProgressAsync()).IsComplete);
        Assert.Equal(60, (await New().GetUpgradeProgressAsync()).Checked);

        await Old.AddAsync("0", new("Late Comer", 0));
        await UntilAsync(async () =>
            await Store.EnumerateAsync("c/").AllAsync(item => UpgradeMark.Has(item.Value.Span, "split")));
        await second.CancelAsync();
        await next;
        Assert.Empty(log.Problems);
        Assert.Contains("all 60 items", log.With(3841)[^1]);
        Assert.Equal(
            "_seeded/upgrades/c%2F/92663b28f070eb0f/{0}",
            Encoding.UTF8.GetString((await Store.EnumerateAsync("_seeded/").SingleAsync()).Key.Span));
    }

    [Fact]
    public async Task It_starts_over_if_the_changes_since_its_checkpoint_are_gone_or_an_item_failed()
    {
        await Old.AddAsync("0", new("Ada Byron", 0));
        await RunUntilAsync(progress => progress.IsComplete);
        await PutAsync("{'name':7}");
        await Store.CompactAsync((await Store.PutAsync("other", "1")).Revision);

        await RunUntilAsync(progress => progress is { Checked: 2, Failed: 1, IsComplete: false });
        await PutAsync("{'name':'Eve'}");
        await RunUntilAsync(progress => progress is { Upgraded: 1, IsComplete: true });

        async Task RunUntilAsync(Predicate<UpgradeProgress> condition)
        {
            using CancellationTokenSource stop = new();
            Task pass = New().RunUpgradesAsync(null, stop.Token);
            await UntilAsync(async () => condition(await New().GetUpgradeProgressAsync()));
            await stop.CancelAsync();
            await pass;
        }
    }

    [Fact]
    public async Task Passes_with_different_upgrades_settle()
    {
        await Old.AddAsync("1", new("Ada Byron", 0));
        JsonCollection<OldSaver> other = Old.WithUpgrade("other", json => json.TryAdd("currency", "EUR"));
        await New().UpgradeItemsAsync();
        await other.UpgradeItemsAsync();
        await New().UpgradeItemsAsync();

        Assert.Equal(0, (await other.UpgradeItemsAsync()).Upgraded + (await New().UpgradeItemsAsync()).Upgraded);
    }

    [Fact]
    public async Task An_index_on_a_new_member_answers_only_while_no_item_lacks_the_upgrade()
    {
        JsonCollection<Saver> savers = Items<Saver>().WithIndex("last", saver => saver.LastName)
            .WithUpgrade("split", Names.Split, Names.Join, sets: ["firstName", "lastName"])
            .WithUniqueIndex("balance", saver => saver.Balance);
        await Old.AddAsync("1", new("Ada Byron", 1));
        await savers.CreateIndexesAsync();
        Assert.Equal(new("Ada", "Byron", 1), (await savers.Index("balance").GetAsync([1]))!.Value);

        foreach (string last in (string[])["Byron", "King"])
        {
            await Old.UpsertAsync("1", new($"Ada {last}", 1));
            savers.View.Indexes!.Waits.Limit = TimeSpan.Zero;
            var error =
                await Assert.ThrowsAsync<KeyValueStoreException>(() => savers.Index("last").GetPageAsync([last]));
            Assert.Equal(StoreError.IndexNotReady, error.Error);

            await savers.UpgradeItemsAsync();
            await PassesAsync(async () => Assert.Single((await savers.Index("last").GetPageAsync([last])).Items));
        }
    }

    [Fact]
    public async Task A_unique_index_on_a_new_member_admits_no_duplicate_in_the_old_shape()
    {
        Assert.Contains(
            "'sets'", Assert.Throws<ArgumentException>(() => New().WithUniqueIndex("a", s => s.Balance)).Message);
        JsonCollection<Saver> savers = Items<Saver>().WithUniqueIndex("last", saver => saver.LastName)
            .WithUpgrade("split", Names.Split, Names.Join, sets: ["firstName", "lastName"]);
        await Old.AddAsync("1", new("Ada Byron", 1));
        await savers.CreateIndexesAsync();

        await savers.UpgradeItemsAsync();

        Assert.Equal("last", (await savers.AddAsync("2", new("George", "Byron", 0))).IndexName);
        await Assert.ThrowsAsync<ArgumentException>(() => Old.AddAsync("2", new("George Byron", 0)));
    }

    private JsonCollection<Saver> New(int rate = 500) =>
        Items<Saver>(new JsonCollectionOptions { UpgradesPerSecond = rate })
            .WithUpgrade("split", Names.Split, Names.Join);
}
