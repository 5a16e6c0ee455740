using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Revisions, range queries and compaction.</summary>
internal static class RevisionCases
{
    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("Only a request that changes data takes a revision", RevisionsAsync);
        add("Range queries see one revision in both directions", RangesAsync);
        add("Compacted and future revisions are refused", CompactionAsync);
    }

    private static async Task RevisionsAsync(IKeyValueStore store)
    {
        byte[] a = [(byte)'a'], b = [(byte)'b'];
        Expect.Equal(2, (await store.SetAsync(a, "1")).Revision);
        Expect.Equal(3, (await store.SetAsync(a, "1")).Revision);
        Expect.Equal(3, (await store.DeleteAsync(b)).Revision);
        KeyValueWriteResult failed = await store.TryCompareAndSetAsync(a, b, b);
        Expect.Equal((WriteOutcome.ConditionFailed, 3L), (failed.Outcome, failed.Revision));
        Expect.Equal(3, (await store.RunAsync(Get(a), DeleteRange(KeyRange.Prefix(b)))).Revision);
        Expect.Equal(4, (await store.WriteAsync(new KeyValueBatch().Put(a, a).Append(a, b).Put(b, b))).Revision);
        Expect.That(await store.ReadAsync(a) is { CreateRevision: 2, ModRevision: 4, ChangeCount: 3, Revision: 4 });
        Expect.Equal(5, (await store.DeleteAsync(a)).Revision);
        Expect.That(await store.ReadAsync(a) is { CreateRevision: 0, ModRevision: 0, ChangeCount: 0, Revision: 5 });
        Expect.Equal(6, (await store.AppendAsync(a, b)).Revision);
        Expect.That(await store.ReadAsync(a) is { CreateRevision: 6, ModRevision: 6, ChangeCount: 1 });

        string?[] values = [null, "1", "1", "ab", null, "b"];
        foreach ((int index, string? value) in values.Index())
        {
            Expect.Equal(value, await store.GetStringAsync("a", ReadConsistency.Snapshot(index + 1)));
        }
    }

    private static async Task RangesAsync(IKeyValueStore store)
    {
        await store.RunAsync(Put("a", "1"), Put("b", "2"), Put("c", "3"), Put("d", "4"), Put("e", "5"));
        RangeQuery range = new(new KeyRange("b", "e")), reverse = range with { Reverse = true, Limit = 2 };
        KeyValuePage page = await store.ReadRangeAsync(reverse);
        Expect.Equal(("d=4 c=3", true, 2L), (Show(page.Items), page.HasMore, page.Revision));
        await store.RunAsync(Delete("b"), Put("bb", "6"), Put("c", "7"), Put("cc", "8"));

        ReadConsistency past = ReadConsistency.Snapshot(page.Revision, page.Position.HistoryId);
        page = await store.ReadRangeAsync(reverse.ContinueAfter(page.Items[^1].Key), past);
        Expect.Equal(("b=2", false, 2L), (Show(page.Items), page.HasMore, page.Revision));
        Expect.Equal("a=1 b=2", Show((await store.ScanPageAsync(default, default, 2, past)).Items));
        Expect.Equal("b= c= d=", Show((await store.ReadRangeAsync(range with { KeysOnly = true }, past)).Items));
        RangeQuery count = range with { CountOnly = true, Limit = 1 };
        Expect.That(await store.ReadRangeAsync(count, past) is { Count: 3, Items: [], HasMore: false });
        Expect.That(await store.ReadRangeAsync(count) is { Count: 4, Items: [], HasMore: false });
        Expect.That(await store.ReadRangeAsync(new(new KeyRange("c", "c"))) is { Count: 0, HasMore: false });

        await InvalidAsync(() => store.ReadRangeAsync(range with { Limit = 0 }).AsTask());
        await InvalidAsync(() => store.RunAsync(DeleteRange(new KeyRange("e", "b"))));
        TransactionResult deleted = await store.RunAsync(DeleteRange(range.Range, limit: 1));
        Expect.That(deleted.Results is [{ Count: 1, HasMore: true }]);
        await store.ExpectStateAsync(4, "a=1 c=7 cc=8 d=4 e=5");
        deleted = await store.RunAsync(DeleteRange(range.Range));
        Expect.That(deleted.Results is [{ Count: 3, HasMore: false }]);
        await store.ExpectStateAsync(5, "a=1 e=5");
    }

    private static async Task CompactionAsync(IKeyValueStore store)
    {
        for (int revision = 2; revision <= 5; revision++)
        {
            await store.SetAsync("a", $"{revision}");
        }

        await store.HoldHistoryAsync(1, 2, Hour);
        await store.CompactAsync(4);
        Func<long, Task>[] calls =
        [
            revision => store.ReadAsync("a", ReadConsistency.Snapshot(revision)),
            revision => store.DumpAsync(ReadConsistency.Snapshot(revision)),
            revision => store.ReadChangesAsync(AllChanges with { FromRevision = revision }).AsTask(),
            revision => store.WatchAsync(AllChanges with { FromRevision = revision }).FirstAsync().AsTask(),
            revision => store.HoldHistoryAsync(2, revision, Hour).AsTask(),
        ];
        foreach ((int index, Func<long, Task> call) in calls.Index())
        {
            string what = $"call {index}";
            Expect.Equal(4, (await RefusedAsync(StoreError.Compacted, () => call(3), what)).AvailableRevision);
            Expect.Equal(5, (await RefusedAsync(StoreError.FutureRevision, () => call(7), what)).AvailableRevision);
            await RefusedAsync(StoreError.FutureRevision, () => call(long.MaxValue), what);
            await call(4);
        }

        await RefusedAsync(StoreError.Compacted, () => store.CompactAsync(3).AsTask());
        await RefusedAsync(StoreError.FutureRevision, () => store.CompactAsync(6).AsTask());
        await InvalidAsync(() => store.CompactAsync(-1).AsTask());
        await InvalidAsync(() => store.HoldHistoryAsync(1, 4, 31 * 24 * Hour).AsTask());
        Expect.Equal("a=4", await store.DumpAsync(ReadConsistency.Snapshot(4)));
        Expect.Equal("4:a=4 5:a=5", Show((await store.ReadChangesAsync(AllChanges with { FromRevision = 4 })).Changes));
        await store.ExpectStateAsync(5, "a=5");
    }
}
