using System.Buffers.Binary;
using BenchmarkDotNet.Attributes;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Benchmarks;

/// <summary>The key-value engine with 100,000 values of 256 bytes in memory, without checkpoints.</summary>
[MemoryDiagnoser]
public class EngineBenchmarks
{
    private const int Keys = 100_000;
    private readonly byte[] _value = new byte[256];
    private readonly byte[] _key = new byte[16];
    private readonly KeyValueMutation[] _mutation = new KeyValueMutation[1];
    private IKeyValueEngine _engine = null!;
    private long _index;
    private long _turn;

    [GlobalSetup]
    public void Fill()
    {
        _engine = new LsmEngineFactory().Open(
            new InMemoryFileSystem(), new SegmentRecordLogFactory(), "engine", new KeyValueEngineOptions());
        for (int i = 0; i < Keys; i++)
        {
            Put();
        }
    }

    [GlobalCleanup]
    public void Close() => _engine.Dispose();

    /// <summary>One entry, shown to readers at once; a millisecond of log time passes.</summary>
    [Benchmark]
    public void Put()
    {
        _index++;
        _mutation[0] = new KeyValueMutation(NextKey(), _value, false);
        LogId id = new(new Term(1), new LogIndex(_index));
        _engine.Apply(new ApplyContext(id, HybridTimestamp.FromUnixMilliseconds(_index)), _mutation);
        _engine.Publish();
    }

    [Benchmark]
    public void Get()
    {
        using IKeyValueSnapshot snapshot = _engine.CaptureSnapshot();
        if (!snapshot.TryGet(NextKey(), out _))
        {
            throw new InvalidOperationException("A key is missing.");
        }
    }

    // All keys in turn, each far from the last.
    private byte[] NextKey()
    {
        BinaryPrimitives.WriteUInt64BigEndian(_key, (ulong)(_turn++ % Keys) * 0x9E37_79B9_7F4A_7C15UL);
        return _key;
    }
}
