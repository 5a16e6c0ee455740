using Recipes;

namespace Replication.AspNetCore.Tests.Collections;

[Collection(nameof(SharedCluster))]
public sealed class TransactionValueTests(SharedCluster.Nodes cluster)
{
    [Fact]
    public async Task The_value_is_that_of_the_run_that_committed()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<int> items = new(store, "n/");
        int runs = 0;

        JsonTransactionResult<string> result = await store.TransactAsync(async tx =>
        {
            int read = (await tx.GetAsync(items, "a"))?.Value ?? 0;
            await (++runs < 3 ? store.PutStringAsync("n/a", $"{runs}") : Task.CompletedTask);
            tx.Upsert(items, "a", read + 10);
            return tx.Commit($"read {read}");
        });

        JsonItem<int> item = (await items.GetAsync("a"))!;
        Assert.Equal(("read 2", 12, item.ETag), (result.Value, item.Value, result.ETagOf(items, "a")));
        Assert.False(result.SessionToken.IsEmpty);
    }

    [Fact]
    public async Task A_transaction_that_did_not_commit_has_no_value()
    {
        IKeyValueStore store = await cluster.ResetAsync(remote: false);
        JsonCollection<int> items = new(store, "n/");
        Inbox inbox = new(store, "billing");
        LogRecord record = new() { Position = 1 };

        Assert.Equal(7, (await inbox.TransactAsync(record, AddAsync)).Value);
        JsonTransactionResult<int> handled = await inbox.TransactAsync(record, "n/a", AddAsync);
        JsonTransactionResult<int> exists = await items.TransactAsync(AddAsync);

        Assert.Equal(JsonWriteStatus.AlreadyHandled, handled.Status);
        Assert.Equal((JsonWriteStatus.AlreadyExists, "n/a"), (exists.Status, exists.Key));
        Assert.Throws<InvalidOperationException>(() => handled.Value);
        Assert.Throws<InvalidOperationException>(() => exists.Value);

        async Task<JsonTransactionDecision<int>> AddAsync(JsonTransaction tx)
        {
            tx.Add(items, "a", 1);
            return tx.Commit(7);
        }
    }

    [Fact]
    public async Task A_function_with_a_value_may_abort_but_not_commit_without_one()
    {
        JsonCollection<int> balances = new(await cluster.ResetAsync(remote: true), "n/");
        await balances.AddAsync("ada", 50);

        Assert.Equal("20 left", await CollectionRecipes.WithdrawAsync(balances));
        Assert.Equal("The balance is too low.", await CollectionRecipes.WithdrawAsync(balances));
        await Assert.ThrowsAsync<InvalidOperationException>(() => balances.TransactAsync(async tx =>
        {
            tx.Delete(balances, "ada");
            return await tx.GetAsync(balances, "bob") is { } bob ? tx.Commit(bob.Value) : tx.Commit();
        }));

        Assert.Equal(20, (await balances.GetAsync("ada"))!.Value);
    }
}
