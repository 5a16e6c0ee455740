using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Testing.Conformance.Stores;

/// <summary>Read levels, session tokens and write durability.</summary>
internal static class ConsistencyCases
{
    public static void AddTo(Action<string, Func<IKeyValueStore, Task>> add)
    {
        add("Every read states its level, position, node and staleness", LevelsAsync);
        add("A forged or foreign token is refused and changes nothing", TokensAsync);
        add("A write reaches its durability or is not reported as committed", DurabilityAsync);
    }

    private static async Task LevelsAsync(IKeyValueStore store)
    {
        CommitOptions everywhere = new() { Durability = WriteDurability.All };
        TransactionResult first = await store.CommitAsync(Txn(Put("a", "1")), everywhere);
        ReadConsistency atFirst = ReadConsistency.Snapshot(first.Position.Timestamp);
        ReadConsistency[] levels =
        [
            ReadConsistency.Linearizable, ReadConsistency.Session(SessionToken.Parse($"{first.SessionToken}")),
            ReadConsistency.BoundedStaleness(Hour), ReadConsistency.SnapshotNewest(Hour), ReadConsistency.Snapshot(2),
            atFirst, ReadConsistency.ConsistentPrefix, ReadConsistency.Eventual,
            ReadConsistency.Linearizable.WithFallback(ReadConsistency.Eventual),
        ];
        foreach (ReadConsistency level in levels)
        {
            KeyValueReadResult read = await store.ReadAsync("a", level);
            KeyValuePage page = await store.ReadRangeAsync(AllKeys, level);
            Expect.Equal((level.Level, level.Level), (read.Level, page.Level));
            Expect.That(!read.Node.IsNone && !page.Node.IsNone && !first.Node.IsNone);
            Expect.Equal((read.Revision == 2, page.Revision - 1), (read.Found, page.Count));
            bool isBounded = level.MaxStaleness > TimeSpan.Zero;
            if (isBounded || level.Level == ReadLevel.Linearizable)
            {
                Expect.That(read.Staleness <= level.MaxStaleness && page.Staleness <= level.MaxStaleness);
            }

            if (!isBounded && level.Level < ReadLevel.ConsistentPrefix)
            {
                Expect.Equal(first.Position, read.Position with { Timestamp = first.Position.Timestamp });
                Expect.Equal(first.Position, page.Position with { Timestamp = first.Position.Timestamp });
            }
        }

        long second = (await store.SetAsync("a", "2")).Position.Timestamp.Value;
        Expect.Equal("a=1", await store.DumpAsync(atFirst));
        Expect.Equal("a=1", await store.DumpAsync(ReadConsistency.Snapshot(new HybridTimestamp(second - 1))));
        HybridTimestamp ahead = new(second + HybridTimestamp.FromUnixMilliseconds(200).Value);
        Expect.Equal("a=2", await store.DumpAsync(ReadConsistency.Snapshot(ahead)));
        await store.SetAsync("a", "3");
        Expect.Equal("a=2", await store.DumpAsync(ReadConsistency.Snapshot(ahead)));
    }

    private static async Task TokensAsync(IKeyValueStore store)
    {
        StorePosition real = (await store.SetAsync("a", "1")).Position;
        await RefusedEverywhereAsync(StoreError.FutureRevision, real with { Revision = 1000 });

        // The high bits of a history id identify the cluster's store.
        await RefusedEverywhereAsync(StoreError.TokenForeign, real with { HistoryId = real.HistoryId ^ (1L << 60) });
        HybridTimestamp tomorrow = HybridTimestamp.FromUnixMilliseconds(real.Timestamp.UnixMilliseconds + 86_400_000);
        foreach (HybridTimestamp future in new[] { tomorrow, new(long.MaxValue) })
        {
            CommitOptions forged = new() { Session = SessionToken.At(real with { Timestamp = future }) };
            await RefusedAsync(
                StoreError.FutureTimestamp, () => store.TryCommitAsync(Txn(Delete("a")), forged).AsTask());
            await RefusedAsync(StoreError.FutureTimestamp, () => store.DumpAsync(ReadConsistency.Snapshot(future)));
        }

        await store.ExpectStateAsync(2, "a=1");
        Expect.That((await store.SetAsync("a", "2")).Position.Timestamp < tomorrow);

        async Task RefusedEverywhereAsync(StoreError error, StorePosition at)
        {
            CommitOptions options = new() { Session = SessionToken.At(at) };
            KeyValueBatch batch = new KeyValueBatch().Delete("a"u8.ToArray());
            await RefusedAsync(error, () => store.ReadAsync("a", ReadConsistency.Session(options.Session)));
            await RefusedAsync(error, () => store.DumpAsync(ReadConsistency.Session(options.Session)));
            await RefusedAsync(error, () => store.DumpAsync(ReadConsistency.Snapshot(at.Revision, at.HistoryId)));
            await RefusedAsync(error, () => store.WatchAsync(AllChanges.ContinueAfter(at)).FirstAsync().AsTask());
            await RefusedAsync(error, () => store.TryCommitAsync(Txn(Delete("a")), options).AsTask());
            await RefusedAsync(error, () => store.TryCommitBatchAsync(batch, options).AsTask());
        }
    }

    private static async Task DurabilityAsync(IKeyValueStore store)
    {
        TentativeWrite write = await store.WriteTentativeAsync(Txn(Put("a", "1")));
        Expect.That(await store.SettledAsync(write) is { State: TentativeState.Committed, Position.Revision: 2 });
        write = await store.WriteTentativeAsync(Txn(Put("a", "2")).If(TxnCondition.Absent("a")));
        Expect.Equal(TentativeState.ConditionFailed, (await store.SettledAsync(write)).State);
        Expect.Equal(TentativeState.Unknown, (await store.SettledAsync(write with { HistoryId = 1 })).State);

        KeyValueBatch batch = new KeyValueBatch().Append("a"u8.ToArray(), "+"u8.ToArray());
        KeyValueWriteResult all = await store.TryCommitBatchAsync(batch, new() { Durability = WriteDurability.All });
        Expect.Equal((WriteOutcome.Committed, WriteDurability.All, 3L), (all.Outcome, all.Durability, all.Revision));
        CommitOptions nowhere = new() { Durability = WriteDurability.Regions("nowhere") };
        Expect.Equal(RejectReason.CopyRuleUnmet, (await store.TryCommitBatchAsync(batch, nowhere)).Reason);
        Expect.That(await store.TryCommitAsync(Txn(Delete("a")), nowhere)
            is { Outcome: WriteOutcome.Rejected, Reason: RejectReason.CopyRuleUnmet });
        await Expect.ThrowsAsync<WriteFailedException>(() => store.CommitBatchAsync(batch, nowhere).AsTask());
        await Expect.ThrowsAsync<WriteFailedException>(() => store.CommitAsync(Txn(Delete("a")), nowhere).AsTask());
        await store.ExpectStateAsync(3, "a=1+");
    }
}
