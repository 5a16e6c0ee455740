using System.Buffers.Binary;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

/// <summary>What a large store leaves to the garbage collector, and what it must not use again.</summary>
public sealed class EngineReuseTests : IDisposable
{
    private const int Together = 10;
    private readonly IKeyValueEngine _engine = new CopyOnWriteEngineFactory().Open(
        new InMemoryFileSystem(), new SegmentRecordLogFactory(), EngineRig.Directory,
        new KeyValueEngineOptions { ValueCacheBytesMax = 16 << 20 });

    private readonly Random _random = new(5);
    private long _index;

    public void Dispose() => _engine.Dispose();

    [Fact]
    public void Overwriting_more_values_than_the_memory_holds_allocates_no_values()
    {
        const int Keys = 30_000;
        int next = 0;
        BytesForEachPut(rounds: 10, valueBytes: 1000, () => next++);
        BytesForEachPut(rounds: 20, valueBytes: 1000, () => _random.Next(Keys));

        long bytes = BytesForEachPut(rounds: 10, valueBytes: 1000, () => _random.Next(Keys));

        Assert.InRange(((CopyOnWriteEngine)_engine).Ledger.CachedBytes, 1, Keys * 1000 / 2);

        // Unpacking and packing a key allocate.
        Assert.InRange(bytes, 0, 500);
    }

    // A key with its version, its value and its share of a leaf takes about 300 bytes; a copy of a node takes 450.
    [Fact]
    public void A_new_key_allocates_no_copies_of_the_nodes_on_its_way()
    {
        // Just past a doubling of what finds keys by their hash.
        BytesForEachPut(rounds: 12, valueBytes: 16, _random.Next);

        Assert.InRange(BytesForEachPut(rounds: 3, valueBytes: 16, _random.Next), 200, 450);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_snapshot_keeps_its_keys_while_more_nodes_are_replaced_than_may_wait(bool isLasting)
    {
        int next = 0;
        BytesForEachPut(rounds: 1, valueBytes: 16, () => 1000 * next++);
        using IKeyValueSnapshot snapshot = isLasting ? _engine.CaptureLastingSnapshot() : _engine.CaptureSnapshot();

        BytesForEachPut(rounds: NodePool.NodesMax / 1000, valueBytes: 16, () => _random.Next(1000 * next));

        Assert.Equal(
            Enumerable.Range(0, next).Select(key => 1000 * key),
            snapshot.Scan(default, default).Select(record => BinaryPrimitives.ReadInt32BigEndian(record.Key.Span)));
    }

    [Fact]
    public void No_more_nodes_wait_than_may()
    {
        NodePool pool = new();
        TreeLeaf[] leaves = [.. Enumerable.Range(0, NodePool.NodesMax + 1).Select(_ => new TreeLeaf(1))];
        Array.ForEach(leaves, pool.Retire);

        pool.Release(pool.Retired);

        Assert.Equal(NodePool.NodesMax, leaves.Select(leaf => pool.Copy(leaf, 2)).Intersect(leaves).Count());
    }

    [Fact]
    public void A_snapshot_that_is_disposed_within_reads_lets_go_once_behind_the_last()
    {
        SnapshotUses uses = default;
        Assert.True(uses.TryBegin() && uses.TryBegin() && uses.TryBegin());

        bool[] answers = [uses.End(), uses.Close(), uses.TryBegin(), uses.End(), uses.End(), uses.Close()];

        Assert.Equal([false, false, false, false, true, false], answers);
    }

    [Fact]
    public void A_get_that_waits_for_the_disk_holds_its_version_until_it_ends_though_its_snapshot_is_disposed()
    {
        InMemoryFileSystem disk = new();
        InterceptingFileSystem files = new(disk, _ => { });
        using EngineRig rig = new(
            new CopyOnWriteEngineFactory(), KeyValueEngineSuite.Options(0, 1, 0.3), disk, seed: 1, files);
        VersionPool pool = ((CopyOnWriteEngine)rig.Engine).Ledger.Pool;
        rig.Apply(EngineRig.Put("a", "first"));
        rig.Checkpoint();
        rig.Engine.Publish();
        IKeyValueSnapshot snapshot = rig.Engine.CaptureSnapshot();
        long waitingMeanwhile = -1;
        files.Reading = () =>
        {
            snapshot.Dispose();
            rig.Apply(EngineRig.Put("a", "second"));
            rig.Apply(EngineRig.Put("a", "third"));
            rig.Engine.Publish();
            waitingMeanwhile = pool.Bytes;
        };

        Assert.True(snapshot.TryGet("a"u8, out KeyValueRecord record));
        rig.Engine.Publish();

        Assert.Equal("first"u8, record.Value.Span);
        Assert.Equal((0, 160 + 32 + 160), (waitingMeanwhile, pool.Bytes));
    }

    [Fact]
    public void A_node_that_waits_to_be_used_again_holds_on_to_no_other()
    {
        NodePool pool = new();
        TreeBranch branch = new(1, [new TreeLeaf(1)], []);
        pool.Retire(branch);

        pool.Release(pool.Retired);

        Assert.Null(branch[0]);
    }

    [Fact]
    public void A_leaf_that_waits_to_be_used_again_holds_on_to_no_key()
    {
        NodePool pool = new();
        TreeLeaf leaf = new(1);
        leaf.Insert(0, new TreeKey([1], hash: 0, freezes: 0));
        pool.Retire(leaf);

        pool.Release(pool.Retired);

        Assert.Null(leaf[0]);
    }

    // A round is 3,000 puts and a checkpoint, which doesn't count.
    private long BytesForEachPut(int rounds, int valueBytes, Func<int> nextKey)
    {
        const int Entries = 300;
        byte[][] keys = [.. Enumerable.Range(0, Together).Select(_ => new byte[sizeof(int)])];
        KeyValueMutation[] puts = [.. keys.Select(key => new KeyValueMutation(key, new byte[valueBytes], false))];
        long bytes = 0;
        for (int entry = 1; entry <= rounds * Entries; entry++)
        {
            Array.ForEach(keys, key => BinaryPrimitives.WriteInt32BigEndian(key, nextKey()));
            ApplyContext context = new(new LogId(new Term(1), new LogIndex(++_index)), new HybridTimestamp(_index));
            long before = GC.GetAllocatedBytesForCurrentThread();
            _engine.Apply(context, puts);
            _engine.Publish();
            bytes += GC.GetAllocatedBytesForCurrentThread() - before;
            if (entry % Entries == 0)
            {
                IBackgroundWork work = _engine.CaptureCheckpoint(context.Id, default);
                work.Run();
                work.Completed();
            }
        }

        return bytes / (rounds * Entries * Together);
    }
}
