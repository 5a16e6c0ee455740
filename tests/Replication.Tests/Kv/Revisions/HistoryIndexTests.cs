using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Tests.StateMachines;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Kv.Revisions;

[Trait("Size", "Large")]
public sealed class HistoryIndexTests : IDisposable
{
    private readonly InterceptingFileSystem _files = new(new InMemoryFileSystem(), _ => { });
    private readonly LsmEngine _engine;
    private readonly TestReplica _replica;

    public HistoryIndexTests()
    {
        _engine = (LsmEngine)new LsmEngineFactory(TableSizes.Tiny with { TableBytes = 2048 })
            .Open(_files, new SegmentRecordLogFactory(), "store", new() { ValueCacheBytesMax = 1 });
        _replica = new TestReplica(new KvStateMachine(_engine, _files));
    }

    private StoreHead Head => (StoreHead)_engine.PublishedMetadata!;

    private long IndexRows => _engine.Store.Current.Trees[Manifest.IndexTree].Tables.Sum(table => table.Info.Rows);

    public void Dispose() => _replica.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Past_reads_equal_a_model_while_the_history_is_indexed_and_trimmed(int seed)
    {
        Start(historyBytes: 100_000);
        Random random = new(seed);
        SortedDictionary<string, string> model = new(StringComparer.Ordinal);
        Dictionary<long, KeyValuePair<string, string>[]> states = new() { [Head.Revision] = [] };
        for (int step = 1; step <= 3000; step++)
        {
            string key = Key();
            bool deletes = random.Next(4) == 0;
            model[key] = $"{step}";
            model.Remove(deletes ? key : "");
            Write(deletes ? TestReplica.Get(KeyValueOperationKind.Delete, key) : TestReplica.Put(key, $"{step}"));
            states[Head.Revision] = [.. model];
            if (step % 20 == 0)
            {
                Compare(random.NextInt64(Head.OldestRevision, Head.Revision + 1));
            }
        }

        long retained = Head.Revision - Head.OldestRevision;
        Assert.InRange(IndexRows, retained / 2, 2 * retained);
        _replica.Apply(1000, StoreCommand.Of(StoreCommandKind.Retain, [1, .. Head.Limits.ToNumbers()]).ToPayload());
        _replica.Checkpoint();
        Assert.Equal(0, IndexRows);

        // Short keys are hot, and zero bytes test the order of the escaped keys.
        string Key() => random.GetString("\0\u0001ab", random.Next(1, 6));

        void Compare(long revision) => Read(revision, past =>
        {
            (string prefix, bool reverse) = (Key()[..random.Next(2)], random.Next(2) == 0);
            IEnumerable<KeyValuePair<string, string>> expected =
                states[revision].Where(pair => pair.Key.StartsWith(prefix, StringComparison.Ordinal));
            Assert.Equal(
                reverse ? expected.Reverse() : expected,
                past.Scan(new(KeyRange.Prefix(prefix)) { Reverse = reverse, Limit = 1 }, CancellationToken.None)
                    .Select(item => KeyValuePair.Create(TestReplica.Text(item.Key), TestReplica.Text(item.Value))));
            string key = Key();
            Assert.Equal(
                states[revision].FirstOrDefault(pair => pair.Key == key).Value,
                past.Get(TestReplica.Bytes(key)) is { } found ? TestReplica.Text(found.Value) : null);
        });
    }

    [Fact]
    public void A_past_read_does_not_walk_the_later_history()
    {
        Start(historyBytes: 1 << 30);
        Write(TestReplica.Put("old", "1"));
        WriteOthers(5000);
        Write(TestReplica.Put("old", "2"));
        _replica.Checkpoint();
        int reads = 0;
        _files.Reading = () => reads++;

        Read(revision: 2, past => Assert.Equal("1", TestReplica.Text(past.Get("old"u8.ToArray())!.Value.Value)));

        Assert.InRange(reads, 1, Head.TailChunk / 10);
    }

    [Fact]
    public void A_short_history_is_indexed_only_after_a_past_read()
    {
        Start(historyBytes: 20_000);
        WriteOthers(500);
        _replica.Checkpoint();
        Assert.Equal(0, IndexRows);
        Assert.True(_engine.Compactor.NeedsPolling);

        Read(Head.OldestRevision, past => Assert.Null(past.Get("absent"u8.ToArray())));
        _engine.Compactor.Step();

        Assert.NotEqual(0, IndexRows);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Age_keeps_the_newest_revision_watchable_once_the_store_is_upgraded(bool isUpgraded)
    {
        StoreCommandKind first = isUpgraded ? StoreCommandKind.Upgrade : StoreCommandKind.Begin;
        _replica.Apply(1, StoreCommand.Of(first, 7, 0, 256, 100_000, 0, 1 << 20, 0).ToPayload());
        WriteOthers(20);

        foreach (int time in new[] { 1000, 2000 })
        {
            _replica.Apply(time, StoreCommand.Of(StoreCommandKind.Retain, [1, .. Head.Limits.ToNumbers()]).ToPayload());

            Assert.Equal(Head.Revision, Head.OldestRevision);
            Assert.Equal(isUpgraded ? Head.Revision : Head.Revision + 1, Head.OldestChange);
            Assert.Equal(isUpgraded, Head.HistoryBytes > 0);
        }
    }

    private void Start(long historyBytes) => _replica.Apply(
        1, StoreCommand.Of(StoreCommandKind.Upgrade, 7, 0, 256, historyBytes, 0, 1 << 20, 0).ToPayload());

    private void WriteOthers(int count)
    {
        for (int i = 0; i < count; i++)
        {
            Write(TestReplica.Put($"key{i % 100}", "value"));
        }
    }

    private void Write(KeyValueOperation operation)
    {
        _replica.Apply(1, TestReplica.Command(operation));
        if (_replica.AppliedId.Index.Value % 130 == 0)
        {
            _replica.Checkpoint();
        }
    }

    private void Read(long revision, Action<PastState> read)
    {
        using EngineSnapshot state = _engine.Published.Capture();
        HistoryCache cache = new(maxIndexBytes: 1 << 20) { Indexer = (HistoryIndexer?)_engine.Compactor.Indexer };
        HistoryReader history = new(state, Head, cache);
        read(new PastState(state, history, history.FindLast(mark => mark.Revision <= revision)));
    }
}
