using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Kv.Machine;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Spilling;
using Replication.Tests.StateMachines;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Kv.EtcdMode;

/// <summary>The disk space, reads and turns that etcd's large writes take on a worker.</summary>
[Trait("Size", "Large")]
public sealed class WriteResourceTests : IDisposable
{
    private const int Keys = 20_000;
    private const int SpillBytes = 1 << 20;
    private const int ReserveBytes = 8 << 20;
    private static readonly EtcdKeys Prefix = new(TestReplica.Bytes("k"), TestReplica.Bytes("l"));

    private readonly InMemoryFileSystem _disk = new();
    private readonly RecordingGate _gate = new();
    private readonly LsmEngine _engine;
    private readonly TestReplica _replica;
    private int _reads;

    public WriteResourceTests()
    {
        InterceptingFileSystem files = new(_disk, _ => { }) { Reading = () => _reads++ };
        _engine = (LsmEngine)new LsmEngineFactory().Open(files, new SegmentRecordLogFactory(), "store", new()
        {
            SharedCache = new BlockCache(0),
            DiskReserveBytes = ReserveBytes,
            ApplyBudget = new(SpillBytes) { Gate = _gate },
        });
        _replica = new(new KvStateMachine(_engine, files));
        _replica.Apply(
            1, StoreCommand.Of(StoreCommandKind.UpgradeToRecorded, 77, 1, 4096, 1 << 20, 0, 8 << 20, 6).ToPayload());
        _replica.Apply(1, StoreCommand.Of(StoreCommandKind.EnableEtcd).ToPayload());
    }

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void A_delete_needs_only_the_space_that_its_tables_take()
    {
        Fill(Keys, valueBytes: 10);
        LeaveFree((ReserveBytes / 8) + (SpillBytes / 2));

        Assert.Equal(Keys, Run(new EtcdDelete(Prefix)).Count);

        Assert.True(_engine.HasSpilled);
    }

    [Fact]
    public void A_delete_waits_at_the_floor_and_continues_with_more_space()
    {
        Fill(Keys, valueBytes: 10);
        LeaveFree((ReserveBytes / 8) + 100_000);
        List<long> freeAtPauses = [];
        _gate.Paused = () =>
        {
            freeAtPauses.Add(_disk.GetFreeBytes());
            _disk.CapacityBytes += _engine.Limiter.MissingDiskBytes;
        };

        Assert.Equal(Keys, Run(new EtcdDelete(Prefix)).Count);

        Assert.Equal((ReserveBytes / 8, 0), (freeAtPauses.Min(), _engine.Limiter.MissingDiskBytes));
        Assert.Equal(0, Run(new EtcdRange(Prefix)).Count);
    }

    [Fact]
    public void A_range_delete_scans_twice_and_looks_no_key_up()
    {
        Fill(Keys, valueBytes: 10);
        Run(new EtcdRange(Prefix) { CountOnly = true });
        int scan = _reads;

        Run(new EtcdDelete(Prefix));

        Assert.InRange(_reads, scan, (2 * scan) + 10);
        Assert.Equal((0, 0), (_engine.Keys, _engine.DataBytes));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Values_that_a_transaction_holds_take_a_turn_before_anything_is_written(bool sorts)
    {
        Fill(keys: 8, valueBytes: SpillBytes / 4);
        IEnumerable<EtcdOperation> holding = sorts
            ? [new EtcdRange(Prefix) { SortBy = EtcdSortTarget.Value, KeysOnly = true }]
            : Enumerable.Range(0, 8).Select(key => new EtcdPut(KeyOf(key), default) { KeepsValue = true });

        EtcdResult result =
            Run(new EtcdTransaction([], [.. holding, new EtcdPut(KeyOf(9), default) { Lease = 9 }], []));

        Assert.Equal(EtcdRefusal.LeaseNotFound, result.Refusal);
        Assert.Equal(["enter Large", "enter Huge", "exit Huge", "exit Large"], _gate.Calls);
    }

    private static ReadOnlyMemory<byte> KeyOf(int number) => TestReplica.Bytes($"k{number:D99}");

    private void LeaveFree(long bytes) => _disk.CapacityBytes += bytes - _disk.GetFreeBytes();

    private void Fill(int keys, int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        foreach (int[] batch in Enumerable.Range(0, keys).Chunk(1000))
        {
            _replica.Apply(1, TestReplica.Command(Array.ConvertAll(
                batch, key => new KeyValueOperation(KeyValueOperationKind.Put, KeyOf(key)) { Value = value })));
        }

        _replica.Checkpoint();
    }

    private EtcdResult Run(EtcdOperation operation)
    {
        _reads = 0;
        _engine.Limiter.EnterWorker();
        EtcdResult result = EtcdResult.Read(_replica.Apply(1, EtcdCodec.ToPayload(operation)).Body);
        _engine.Limiter.ExitWorker();
        return result;
    }

    private sealed class RecordingGate : IApplyGate
    {
        public List<string> Calls { get; } = [];

        public Action Paused { get; set; } = () => Assert.Fail("The entry waits for disk space.");

        public bool TryEnter(EntrySize size)
        {
            Calls.Add($"enter {size}");
            return true;
        }

        public void Exit(EntrySize size) => Calls.Add($"exit {size}");

        public void Pause() => Paused();
    }
}
