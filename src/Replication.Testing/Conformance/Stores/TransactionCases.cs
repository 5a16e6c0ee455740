using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Transactions and increments.</summary>
internal static class TransactionCases
{
    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("Conditions choose the branch of a transaction", ConditionsAsync);
        add("A transaction sees its own writes and is executed once", OwnWritesAsync);
        add("An invalid or oversized transaction changes nothing", RefusalsAsync);
    }

    private static async Task ConditionsAsync(IKeyValueStore store)
    {
        await store.SetAsync("b", "else");
        await store.SetAsync("a", "0");
        await store.SetAsync("a", "5");
        foreach (TxnComparison comparison in Enum.GetValues<TxnComparison>())
        {
            await CheckAsync(false, TxnCondition.Value("absent", comparison, ""));
            for (int offset = -1; offset <= 1; offset++)
            {
                bool holds = (comparison, offset) is (TxnComparison.Equal, 0) or (TxnComparison.NotEqual, not 0)
                    or (TxnComparison.Less, 1) or (TxnComparison.Greater, -1);
                await Task.WhenAll(
                    CheckAsync(holds, TxnCondition.Value("a", comparison, $"{5 + offset}")),
                    CheckAsync(holds, TxnCondition.ModRevision("a", comparison, 4 + offset)),
                    CheckAsync(holds, TxnCondition.CreateRevision("a", comparison, 3 + offset)),
                    CheckAsync(holds, TxnCondition.ChangeCount("a", comparison, 2 + offset)),
                    CheckAsync(holds, TxnCondition.Lease("a", comparison, offset)));
            }
        }

        await CheckAsync(true, TxnCondition.Exists("a"), TxnCondition.Absent("absent"));
        await CheckAsync(false, TxnCondition.Exists("a"), TxnCondition.Absent("b"));
        await store.CommitAsync(Txn(Delete("a")).If(TxnCondition.Absent("a")).Else(Delete("b")));
        await store.ExpectStateAsync(5, "a=5");

        async Task CheckAsync(bool holds, params TxnCondition[] conditions)
        {
            TransactionResult result = await store.CommitAsync(Txn(Get("a")).If(conditions).Else(Get("b")));
            Expect.Equal(
                (holds, holds ? "a=5" : "b=else"), (result.Succeeded, Show(result.EnsureCommitted().Results[0].Items)),
                $"The result of {conditions[0].Target} {conditions[0].Comparison} {conditions[0].Number}");
        }
    }

    private static async Task OwnWritesAsync(IKeyValueStore store)
    {
        await store.RunAsync(Put("a", "1"), Put("c", "3"), Put("d", "4"));
        KeyValueTransaction transaction = Txn(
            Put("b", "2"), Delete("c"), Increment("d", -9), GetRange(AllKeys with { Reverse = true }),
            DeleteRange(new KeyRange("a", "d")), Get("b"));
        CommitOptions options = new() { Request = (await store.OpenSessionAsync()).Next() };
        for (int attempt = 0; attempt < 2; attempt++)
        {
            TransactionResult result = await store.CommitAsync(transaction, options);
            Expect.That(result.Results is [_, { Count: 1 }, { Number: -5 }, _, { Count: 2 }, { Items: [] }]);
            Expect.Equal((3L, "d=-5 b=2 a=1"), (result.Revision, Show(result.Results[3].Items)));
        }

        TransactionResult[] sums =
            await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => store.RunAsync(Increment("n"))));
        Expect.Sequence(Enumerable.Range(1, 50), sums.Select(sum => (int)sum.Results[0].Number).Order());
        await store.ExpectStateAsync(53, "d=-5 n=50");
    }

    private static async Task RefusalsAsync(IKeyValueStore store)
    {
        byte[] large = new byte[1 << 20];
        await store.RunAsync(Put("large", large), Put("max", $"{long.MaxValue}"), Put("text", "1.5"));
        TxnOperation write = Put("new", "1"), read = Get("large");

        await RefusedAsync(StoreError.NotAnInteger, () => store.RunAsync(write, Increment("text")));
        await RefusedAsync(StoreError.NotAnInteger, () => store.RunAsync(write, Increment("max")));
        await RefusedAsync(StoreError.LeaseNotFound, () => store.RunAsync(write, Put("a", "", leaseId: 12345)));
        await RefusedAsync(StoreError.TransactionTooLarge, () => store.RunAsync(write, read, read, read, read));
        await InvalidAsync(() => store.RunAsync([.. Enumerable.Repeat(write, 1025)]));
        await InvalidAsync(() => store.RunAsync(Put("a", large), Put("b", large), Put("c", large)));
        await InvalidAsync(() => store.TryCommitAsync(Txn(write).If(TxnCondition.Absent(""))).AsTask());
        TxnOperation[] invalid =
        [
            Put("", ""), Delete(""), Get(new byte[4097]), Put("a", new byte[large.Length + 1]),
            Put("a", "", TimeSpan.Zero), Put("a", "", -Hour), Put("a", "", TimeSpan.MaxValue), Put("a", "", Hour, 1),
            GetRange(AllKeys with { Limit = 0 }), DeleteRange(KeyRange.All, 0), DeleteRange(KeyRange.All, -1),
        ];
        foreach ((int index, TxnOperation operation) in invalid.Index())
        {
            await InvalidAsync(() => store.TryCommitAsync(Txn(write).Else(operation)).AsTask(), $"operation {index}");
            await InvalidAsync(() => store.WriteTentativeAsync(Txn(write, operation)).AsTask(), $"tentative {index}");
        }

        await Expect.ThrowsAsync<OperationCanceledException>(
            () => store.TryCommitAsync(Txn(write), default, new(true)).AsTask());
        await store.RunAsync(Delete("large"));
        await store.ExpectStateAsync(3, $"max={long.MaxValue} text=1.5");
    }
}
