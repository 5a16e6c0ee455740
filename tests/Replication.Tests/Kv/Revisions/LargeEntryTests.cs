using System.Runtime.InteropServices;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Links;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Tests.StateMachines;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class LargeEntryTests
{
    private const int ManyKeys = ChangeSequence.MaxKeptChanges + 100;

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(10_000)]
    public void A_streamed_revocation_leaves_the_same_state_as_a_range_delete(int historyBytes)
    {
        using LeasedStore streamed = new(ManyKeys, historyBytes: historyBytes);
        using LeasedStore collected = new(ManyKeys, historyBytes: historyBytes);
        streamed.Replica.Checkpoint();

        streamed.Revoke();
        collected.Apply(TxnOperation.DeleteRange(KeyRange.All));
        streamed.Revoke();
        collected.Revoke();

        Assert.Equal((0, 0), (streamed.Engine.Keys, streamed.Head.Leases));
        Assert.Equal(historyBytes == 10_000, streamed.Head.OldestRevision == streamed.Head.Revision);
        Assert.Equal(collected.Describe(), streamed.Describe());
    }

    [Fact]
    public void A_copy_streams_many_shipped_deletes_and_ends_their_lease()
    {
        using LeasedStore source = new(ManyKeys);
        using LeasedStore copy = new(ManyKeys);
        source.Revoke();
        (LsmEngine engine, StoreHead head) = (copy.Engine, copy.Head);
        LeaseTable leases = new(engine, head, timers: null);
        HistoryWriter history = new(engine, head, leases);
        ApplyContext context = new(source.Replica.AppliedId, source.Engine.AppliedTimestamp);
        ShippedChange delete = new(source.Head.Revision, context.Timestamp, default, default, IsDelete: true);

        engine.Apply(context, []);
        new ShippedChangeWriter(engine, head, history, leases, new(engine, head, history, leases)).Commit(
            context, [.. Enumerable.Range(0, ManyKeys).Select(i => delete with { Key = TestReplica.Bytes(Name(i)) })]);

        Assert.Equal((0, 0, 0), (engine.Keys, head.Leases, head.LeaseBytes));
        Assert.Equal((source.Head.Revision, source.Head.EndOffset), (head.Revision, head.EndOffset));
    }

    [Theory]
    [InlineData(10, true)]
    [InlineData(ManyKeys, false)]
    public void Only_the_deletes_of_a_small_lease_are_kept_in_memory(int keys, bool areKept)
    {
        using LeasedStore store = new(keys);

        ChangeSequence deletes = new LeaseTable(store.Engine, store.Head, timers: null).DeletesOf(1);

        Assert.Equal(areKept, deletes.Changes is ICollection<PendingChange>);
        Assert.Equal(keys, deletes.Changes.Count());
    }

    [Fact]
    public void The_engine_reports_its_memtables_until_it_is_closed()
    {
        ApplyBudget budget = new();
        using (LeasedStore store = new(keys: 40, valueBytes: 50_000, budget: budget))
        {
            Assert.InRange(store.Engine.UnwrittenBytes - budget.MemtableBytes, 0, 16 << 10);
            store.Replica.Checkpoint();
            Assert.Equal(0, budget.MemtableBytes);
            store.Revoke();
            Assert.NotEqual(0, budget.MemtableBytes);
        }

        Assert.Equal(0, budget.MemtableBytes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_past_scan_reads_a_bounded_number_of_bytes_ahead_and_misses_no_key(bool reverse)
    {
        const int Keys = 300;
        using LeasedStore store = new(Keys, valueBytes: 50_000);
        long revision = store.Head.Revision;
        for (int key = 0; key < Keys; key += 7)
        {
            store.Apply(TxnOperation.Delete(Name(key)), TxnOperation.Put($"{Name(key)}+", ""));
        }

        using EngineSnapshot state = store.Engine.Published.Capture();
        HistoryReader history = new(state, store.Head, new HistoryCache(maxIndexBytes: 1 << 20));
        PastState past = new(state, history, history.FindLast(mark => mark.Revision <= revision));
        RangeQuery query = new(KeyRange.All) { Reverse = reverse, Limit = 1000 };
        IEnumerable<string> names = Enumerable.Range(0, Keys).Select(Name);
        Assert.Equal(
            reverse ? names.Reverse() : names,
            past.Scan(query, CancellationToken.None).Select(item => TestReplica.Text(item.Key)));

        long before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Equal(50_000, past.Scan(query, CancellationToken.None).First().Value.Length);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 8 << 20);
    }

    [Fact]
    public async Task A_page_of_keys_keeps_no_values_alive()
    {
        await using TestCluster cluster = await StoreClusters.StartAsync(1);
        KeyValueStore store = await cluster.KvAsync();
        long revision = (await store.PutAsync(TestReplica.Bytes("a"), new byte[3000])).Revision;
        await store.PutAsync(TestReplica.Bytes("b"), new byte[3000]);

        foreach (ReadConsistency level in new[] { ReadConsistency.Linearizable, ReadConsistency.Snapshot(revision) })
        {
            KeyValuePage page = await store.ReadRangeAsync(new RangeQuery(KeyRange.All) { KeysOnly = true }, level);

            Assert.True(MemoryMarshal.TryGetArray(page.Items[0].Key, out ArraySegment<byte> key));
            Assert.InRange(key.Array!.Length, 1, 100);
            Assert.Equal(revision, page.Items[0].ModRevision);
        }
    }

    private static string Name(int key) => $"{key:D5}";

    /// <summary>A store whose keys all belong to one lease.</summary>
    private sealed class LeasedStore : IDisposable
    {
        public LeasedStore(int keys, int valueBytes = 10, int historyBytes = 64 << 20, ApplyBudget? budget = null)
        {
            InMemoryFileSystem files = new();
            Engine = (LsmEngine)new LsmEngineFactory()
                .Open(files, new SegmentRecordLogFactory(), "store", new() { ApplyBudget = budget });
            Replica = new TestReplica(new KvStateMachine(Engine, files));
            Apply(StoreCommand.Of(StoreCommandKind.Upgrade, 7, 0, 4096, historyBytes, 0, 8 << 20, 10));
            Apply(StoreCommand.Of(StoreCommandKind.Grant, 5000));
            string value = new('v', valueBytes);
            foreach (int[] batch in Enumerable.Range(0, keys).Chunk(40))
            {
                Apply([.. batch.Select(key => TxnOperation.Put(Name(key), value, leaseId: 1))]);
            }

            Assert.Equal(keys, Engine.Keys);
        }

        public LsmEngine Engine { get; }

        public TestReplica Replica { get; }

        public StoreHead Head => (StoreHead)Engine.Metadata!;

        public string[] Describe()
        {
            using EngineSnapshot state = Engine.CaptureApplied();
            return
            [
                Convert.ToHexString(Engine.Metadata!.Encode()),
                .. state.Rows(KeySpace.System, default, default).Select(state.RecordOf)
                    .Select(row => $"{Convert.ToHexString([.. row.Key.Span, .. row.Value.Span])} {row.Revisions}"),
            ];
        }

        public void Revoke() => Apply(StoreCommand.Of(StoreCommandKind.Revoke, 1));

        public void Apply(params TxnOperation[] operations) =>
            Apply(TransactionCodec.ToCommand(Txn(operations), new()));

        public void Dispose() => Replica.Dispose();

        private void Apply(StoreCommand command) => Replica.Apply(1, command.ToPayload());
    }
}
