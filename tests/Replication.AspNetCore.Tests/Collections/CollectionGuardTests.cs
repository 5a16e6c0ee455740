namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class CollectionGuardTests(SharedCluster.Nodes cluster)
{
    private static readonly LogRecord Handled = new() { Position = 1 };
    private static readonly LogRecord Fresh = new() { Position = 2 };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_write_and_every_answer_needs_the_lock(bool remote)
    {
        IKeyValueStore store = await cluster.ResetAsync(remote);
        await using LockHandle held = await store.AcquireLockAsync("guard");
        JsonCollection<int> plain = new(store, "n/"), items = plain.WithGuard(held.Guard);
        Inbox inbox = new Inbox(store, "billing").WithGuard(held.Guard);
        string stale = (await items.AddAsync("a", 0)).Item!.ETag;
        (JsonWriteStatus Status, Func<Task<JsonWriteStatus>> Call)[] calls =
        [
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.AddAsync("b", 1))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.DeleteAsync("b", "*"))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.UpsertAsync("a", 1))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.WithoutExpiry().UpsertAsync("a", 2))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.ReplaceAsync("a", 3, "*"))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.UpdateAsync("a", value => value + 1))),
            (JsonWriteStatus.AlreadyExists, () => StatusAsync(items.AddAsync("a", 1))),
            (JsonWriteStatus.NotFound, () => StatusAsync(items.UpdateAsync("absent", value => value))),
            (JsonWriteStatus.ETagMismatch, () => StatusAsync(items.DeleteAsync("a", stale))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.TransactAsync(tx => CopyAsync(tx, plain, plain)))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(store.TransactAsync(tx => CopyAsync(tx, items, plain)))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(store.TransactAsync(tx => CopyAsync(tx, plain, items)))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.TransactAsync(tx => CopyAsync(tx, plain, null)))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(items.TransactAsync(async tx => tx.Commit(1)))),
            (JsonWriteStatus.Aborted, () => StatusAsync(items.TransactAsync(async tx => tx.Abort()))),
            (JsonWriteStatus.Succeeded, () => StatusAsync(inbox.TransactAsync(Handled, async tx => tx.Commit()))),
            (JsonWriteStatus.AlreadyHandled, () => StatusAsync(inbox.TransactAsync(Handled, async tx => tx.Commit()))),
        ];
        foreach ((JsonWriteStatus status, Func<Task<JsonWriteStatus>> call) in calls)
        {
            Assert.Equal(status, await call());
        }

        // The next holder's key must not satisfy the guard.
        await store.DeleteAsync(held.Key);
        await using LockHandle next = await store.AcquireLockAsync("guard");
        long revision = (await store.GetAsync("n/a")).Revision;
        foreach ((_, Func<Task<JsonWriteStatus>> call) in calls)
        {
            LockLostException error = await Assert.ThrowsAsync<LockLostException>(call);
            Assert.Equal((held.Key, false), (error.Key, error.IsSafeToRetry));
        }

        await Assert.ThrowsAsync<LockLostException>(() => inbox.TransactAsync(Fresh, async tx => tx.Commit()));
        await Assert.ThrowsAsync<LockLostException>(() => items.WithGuard(next.Guard).UpsertAsync("a", 9));
        await Assert.ThrowsAsync<LockLostException>(
            () => plain.WithGuard(next.Guard).WithGuard(held.Guard).UpsertAsync("a", 9));
        Assert.Equal(revision, (await store.GetAsync("n/a")).Revision);
    }

    [Fact]
    public async Task A_conflict_runs_the_function_again_but_a_lost_lock_does_not()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        await using LockHandle held = await store.AcquireLockAsync("guard");
        JsonCollection<int> items = new JsonCollection<int>(store, "n/").WithGuard(held.Guard);
        int runs = 0;

        await Assert.ThrowsAsync<LockLostException>(() => items.TransactAsync(async tx =>
        {
            tx.Upsert(items, "copy", (await tx.GetAsync(items, "a"))?.Value ?? 0);
            await store.PutStringAsync("n/a", $"{++runs}");
            await (runs == 2 ? store.DeleteAsync(held.Key) : Task.CompletedTask);
            return tx.Commit();
        }));

        Assert.Equal(2, runs);
        Assert.Null(await items.GetAsync("copy"));
    }

    [Fact]
    public async Task A_lock_of_another_partition_or_store_is_refused_and_not_reported_as_lost()
    {
        PartitionedStore store = await cluster.CreatePartitionedAsync("guarded", 3);
        string[] tags = [.. Enumerable.Range(0, 20).Select(each => $"{{{each}}}")];
        string own = tags.First(tag => store.PartitionOf(tag) == 1);
        string far = tags.First(tag => store.PartitionOf(tag) == 2);
        await using LockHandle held = await store.AcquireLockAsync(own);
        JsonCollection<int> items = new JsonCollection<int>(store, "n/").WithGuard(held.Guard);
        JsonCollection<int> other = new(await cluster.ResetAsync(remote: true), "n/");
        Inbox inbox = new Inbox(store, "billing").WithGuard(held.Guard);

        Assert.True((await items.AddAsync(own, 1)).Succeeded);
        Assert.True((await items.TransactAsync(async tx => tx.Commit())).Succeeded);
        Assert.True((await inbox.TransactAsync(Fresh, own, async tx => tx.Commit())).Succeeded);
        await RefusedAsync("{tag}", () => items.AddAsync(far, 1));
        await RefusedAsync("{tag}", () => items.DeleteAsync(far, "*"));
        await RefusedAsync("{tag}", () => inbox.TransactAsync(Fresh, far, async tx => tx.Commit()));
        await RefusedAsync("store of the items", () => other.WithGuard(held.Guard).AddAsync("a", 1));
        await RefusedAsync("LockHandle", () => other.WithGuard(TxnCondition.Absent("n/a")).AddAsync("a", 1));
        Assert.Equal((1, 0), (await items.CountAsync(), await other.CountAsync()));

        static async Task RefusedAsync(string advice, Func<Task> call) => Assert.Contains(
            advice, (await Assert.ThrowsAsync<ArgumentException>(call)).Message, StringComparison.Ordinal);
    }

    private static async Task<JsonTransactionDecision> CopyAsync(
        JsonTransaction tx, JsonCollection<int> from, JsonCollection<int>? to)
    {
        int value = (await tx.GetAsync(from, "a"))!.Value;
        if (to is not null)
        {
            tx.Upsert(to, "copy", value);
        }

        return tx.Commit();
    }

    private static async Task<JsonWriteStatus> StatusAsync(Task<JsonWriteResult<int>> write) => (await write).Status;

    private static async Task<JsonWriteStatus> StatusAsync<TResult>(Task<TResult> transaction)
        where TResult : JsonTransactionResult => (await transaction).Status;
}
