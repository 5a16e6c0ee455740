using Replication.Kv;
using Replication.Primitives;

namespace Replication.SystemTests.Upgrades;

/// <summary>An old server ignores unknown protobuf fields, so each new option must make it refuse the call.</summary>
internal static class ReleasedServerChecks
{
    public static async Task AssertNoOptionIsIgnoredAsync(IKeyValueStore store)
    {
        byte[] key = "option"u8.ToArray();
        (await store.PutAsync(key, key)).EnsureCommitted();
        foreach ((string name, Func<Task> call) in NewCalls(store, key))
        {
            // Concurrent calls share a Pipeline stream. A refusal there must not disturb the other calls.
            await RefusedAsync(name, call);
            await Task.WhenAll(
                Enumerable.Range(0, 16).Select(i => i % 2 == 0 ? KeptAsync() : RefusedAsync(name, call)));
        }

        await KeptAsync();

        async Task KeptAsync() => Assert.Equal(key, (await store.GetAsync(key)).Value.ToArray());
    }

    private static async Task RefusedAsync(string name, Func<Task> call)
    {
        Exception? error = await Record.ExceptionAsync(call);
        Assert.True(
            error is KeyValueStoreException { Error: StoreError.RevisionsUnavailable }
                or WriteFailedException { Reason: RejectReason.CopyRuleUnmet },
            $"{name}: {error?.ToString() ?? "the call succeeded"}");
    }

    private static IEnumerable<(string, Func<Task>)> NewCalls(IKeyValueStore store, byte[] key)
    {
        TimeSpan hour = TimeSpan.FromHours(1);
        SessionToken token = SessionToken.At(new(1, 1, 1000, new(1)));
        ReadConsistency[] levels =
        [
            ReadConsistency.Snapshot(1), ReadConsistency.Snapshot(new HybridTimestamp(1)),
            ReadConsistency.SnapshotNewest(hour), ReadConsistency.Session(token),
            ReadConsistency.BoundedStaleness(hour),
        ];
        foreach (ReadConsistency level in levels)
        {
            yield return ($"get {level}", () => store.GetAsync(key, level).AsTask());
            yield return ($"scan {level}", () => store.ScanPageAsync(key, default, 1, level).AsTask());
        }

        RangeQuery all = new(KeyRange.All);
        foreach (RangeQuery query in
            new[] { all with { Reverse = true }, all with { KeysOnly = true }, all with { CountOnly = true } })
        {
            yield return ($"{query}", () => store.ReadRangeAsync(query).AsTask());
        }

        KeyValueBatch batch = new KeyValueBatch().Delete(key);
        foreach (CommitOptions options in (CommitOptions[])[
            new() { Session = token }, new() { Durability = WriteDurability.All },
            new() { Durability = WriteDurability.Regions(2) }])
        {
            yield return ($"{options}", async () => (await store.CommitBatchAsync(batch, options)).EnsureCommitted());
        }

        KeyValueTransaction put = new KeyValueTransaction().Then(TxnOperation.Put(key, "changed", hour));
        yield return ("ttl", () => store.TryCommitAsync(put).AsTask());
        yield return ("tentative", () => store.WriteTentativeAsync(put).AsTask());
        yield return ("grant", () => store.GrantLeaseAsync(hour).AsTask());
        yield return ("keep-alive", () => store.KeepAliveAsync(1).AsTask());
        yield return ("compact", () => store.CompactAsync(1).AsTask());
        yield return ("hold", () => store.HoldHistoryAsync(1, 1, hour).AsTask());
        yield return ("changes", () => store.ReadChangesAsync(new(KeyRange.All)).AsTask());
        yield return ("watch", () => store.WatchAsync(new(KeyRange.All)).FirstAsync().AsTask());
    }
}
