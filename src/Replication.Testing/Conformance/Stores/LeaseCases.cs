using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Leases and keys with a time to live.</summary>
internal static class LeaseCases
{
    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("Revoking a lease deletes the keys that are still attached", RevokeAsync);
        add("A key expires with its time to live, unless it was overwritten", ExpiryAsync);
        add("A key's expiry can be read, changed and listed", ChangeAsync);
    }

    private static async Task ChangeAsync(IKeyValueStore store)
    {
        DateTimeOffset future = new(2999, 1, 1, 0, 0, 0, TimeSpan.FromHours(2));
        long shared = (await store.GrantLeaseAsync(Hour)).Id;
        await store.RunAsync(
            PutUntil("a", "1", future.AddTicks(-1)), Put("b", "2", leaseId: shared), Put("c", "3", leaseId: shared));
        long own = (await store.RunAsync(Increment("a"))).Results[0].LeaseId;
        Expect.Equal(future, (await store.KeepAliveAsync(own))?.ExpiresAt);
        Expect.Equal(future, (await store.GetExpiryAsync("a")).Lease?.ExpiresAt);
        Expect.Equal(
            $"{shared} 2 b, {own} 1 a",
            string.Join(", ", (await store.ListLeasesAsync())
                .Select(each => $"{each.Lease.Id} {each.KeyCount} {ValueFormats.Decode(each.FirstKey)}")));
        Expect.That(await store.ListLeasesAsync(own) is []);

        Expect.That(await store.ExpireAfterAsync("a", 2 * Hour) && !await store.ExpireAfterAsync("absent", Hour));
        Expect.That(await store.GetExpiryAsync("a") is { Lease: { Ttl.TotalHours: 2, ExpiresAt: null } });
        Expect.That(await store.PersistAsync("b") && await store.PersistAsync("b"));
        Expect.Equal(new KeyExpiry(true, null), await store.GetExpiryAsync("b"));
        Expect.Equal(new KeyExpiry(false, null), await store.GetExpiryAsync("absent"));
        await InvalidAsync(() => store.ExpireAfterAsync("b", TimeSpan.Zero));
        await InvalidAsync(() => store.ExpireAtAsync("b", DateTimeOffset.MaxValue));
        await InvalidAsync(() => store.PutUntilAsync("b", "", DateTimeOffset.FromUnixTimeMilliseconds(2_000_000_000)));

        await store.ExpireAtAsync("c", future.AddYears(-990));
        await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(AllChanges with { FromRevision = 4 });
        Expect.Equal("4:a=2 5:b=2 6:c=3 7:-c", Show(await watch.ThroughAsync(7)));
    }

    private static async Task RevokeAsync(IKeyValueStore store)
    {
        long id = (await store.GrantLeaseAsync(Hour)).Id, other = (await store.GrantLeaseAsync(Hour)).Id;
        await store.RunAsync([.. "abcde".Select(key => Put($"{key}", "1", leaseId: id))]);
        await store.SetAsync("c", "2");
        await store.RunAsync(Increment("b"), Put("d", "2", leaseId: other), Delete("e"));
        Expect.Equal(id, (await store.ReadAsync("b")).LeaseId);
        Expect.Equal(Hour, (await store.KeepAliveAsync(id))?.Ttl);
        Expect.That(await store.GetLeaseAsync(id) is { Ttl.TotalHours: 1, Remaining.TotalMinutes: > 50 and <= 60 });

        Expect.That(await store.RevokeLeaseAsync(id));

        Expect.Equal("5:-a 5:-b", Show((await store.ReadChangesAsync(AllChanges with { FromRevision = 5 })).Changes));
        Expect.That(!await store.RevokeLeaseAsync(id));
        Expect.That(await store.KeepAliveAsync(id) is null);
        Expect.That(await store.GetLeaseAsync(id) is null);
        await RefusedAsync(StoreError.LeaseNotFound, () => store.RunAsync(Put("a", "", leaseId: id)));
        await InvalidAsync(() => store.GrantLeaseAsync(TimeSpan.FromMilliseconds(999)).AsTask());
        await InvalidAsync(() => store.GrantLeaseAsync(TimeSpan.FromDays(366)).AsTask());
        await store.ExpectStateAsync(5, "c=2 d=2");
    }

    private static async Task ExpiryAsync(IKeyValueStore store)
    {
        long own = (await store.RunAsync(Put("a", "1", Hour))).Results[0].LeaseId;
        Expect.Equal(Hour, (await store.GetLeaseAsync(own))?.Ttl);
        await RefusedAsync(StoreError.LeaseNotFound, () => store.RunAsync(Put("b", "", leaseId: own)));
        TimeSpan ttl = TimeSpan.FromSeconds(1);
        await store.RunAsync(Put("a", "2", ttl), Put("a", "3"), Increment("a", 1, ttl), Increment("b", 1, ttl));
        Expect.That(await store.GetLeaseAsync(own) is null);

        await using IAsyncEnumerator<ChangeBatch> watch = store.Watch(AllChanges with { FromRevision = 4 });
        Expect.Equal("4:-b", Show(await watch.ThroughAsync(4)));
        await store.ExpectStateAsync(4, "a=4");
    }
}
