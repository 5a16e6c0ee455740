using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using static Replication.AspNetCore.Tests.Waiting;

namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class UpsertExpiryTests(SharedCluster.Nodes cluster)
{
    private static readonly DateTimeOffset Start = new(2100, 1, 1, 0, 0, 0, TimeSpan.Zero);

    [Theory]
    [InlineData("upsert")]
    [InlineData("keeping members")]
    [InlineData("transaction")]
    public async Task An_upsert_restarts_the_lifetime_and_never_shortens_it(string how)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: true);
        await CartsAt(Start).AddAsync("a", 1);
        await CartsAt(Start).WithoutExpiry().AddAsync("permanent", 1);
        LeaseInfo lease = await store.GrantLeaseAsync(Hour);
        await store.PutAsync("carts/leased", "1", leaseId: lease.Id);

        Assert.Equal(Start + (3 * Hour), (await UpsertAsync("a", Start + (2 * Hour)))?.ExpiresAt);
        Assert.Equal(Start + (3 * Hour), (await UpsertAsync("a", Start + Hour))?.ExpiresAt);
        Assert.Null(await UpsertAsync("permanent", Start));
        Assert.Equal(lease.Id, (await UpsertAsync("leased", Start))?.Id);

        JsonCollection<int> later = CartsAt(Start + (5 * Hour));
        await later.UpdateAsync("a", count => count + 1);
        await later.ReplaceAsync("a", 4, "*");
        await later.TransactAsync(tx =>
        {
            tx.Replace(later, "a", 5);
            return Task.FromResult(tx.Commit());
        });
        Assert.Equal(Start + (3 * Hour), (await later.GetAsync("a"))!.ExpiresAt);

        JsonCollection<int> CartsAt(DateTimeOffset now) => Carts(store, now, keeps: how == "keeping members");

        async Task<LeaseInfo?> UpsertAsync(string id, DateTimeOffset now)
        {
            JsonCollection<int> carts = CartsAt(now);
            await (how != "transaction" ? carts.UpsertAsync(id, 2) : (Task)carts.TransactAsync(tx =>
            {
                tx.Upsert(carts, id, 2);
                return Task.FromResult(tx.Commit());
            }));
            return (await store.GetExpiryAsync($"carts/{id}")).Lease;
        }
    }

    [Fact]
    public async Task Concurrent_upserts_leave_the_latest_deadline()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        await Carts(store, Start).AddAsync("a", 0);

        await Task.WhenAll(Enumerable.Range(1, 8).Reverse()
            .Select(hours => Carts(store, Start + (hours * Hour)).UpsertAsync("a", hours)));

        Assert.Equal(Start + (9 * Hour), (await store.GetExpiryAsync("carts/a")).Lease?.ExpiresAt);
    }

    private static JsonCollection<int> Carts(IKeyValueStore store, DateTimeOffset now, bool keeps = false) =>
        new ServiceCollection().AddKeyedSingleton("shop", store).AddSingleton<TimeProvider>(new FakeTimeProvider(now))
            .AddJsonCollection<int>("shop", "carts/", new JsonCollectionOptions
            {
                ExpiresAfter = Hour,
                KeepUnknownMembersOnReplace = keeps,
            })
            .BuildServiceProvider().GetRequiredService<JsonCollection<int>>();
}
