using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Engines;

/// <summary>Drives the built-in engine as a host does: flushes and compactions run beside the writer.</summary>
internal sealed class BuiltInEngine : IEngine
{
    private readonly LsmEngine _engine;
    private (IBackgroundWork Work, Task Running)? _flush;
    private Task _compaction = Task.CompletedTask;
    private long _frozenAt;
    private long _index;

    public BuiltInEngine(string directory)
    {
        KeyValueEngineOptions options = new() { ValueCacheBytesMax = IEngine.CacheBytes };
        _engine = (LsmEngine)new LsmEngineFactory()
            .Open(new PhysicalFileSystem(directory), new SegmentRecordLogFactory(), "engine", options);
        _engine.IsCompactedByOwner = true;
    }

    private LogId Applied => new(new Term(1), new LogIndex(_index));

    public void Put(ReadOnlySpan<(byte[] Key, byte[] Value)> batch)
    {
        _index++;
        _engine.Apply(new ApplyContext(Applied, HybridTimestamp.FromUnixMilliseconds(_index)), []);
        foreach ((byte[] key, byte[] value) in batch)
        {
            _engine.Write(KeySpace.User, new KeyValueMutation(key, value, IsDelete: false), default);
        }

        _engine.Publish();
        if (_engine.TotalMemtableBytes - _frozenAt >= IEngine.MemtableBytes)
        {
            StartFlush();
        }
        else if (_flush?.Running.IsCompleted == true)
        {
            FinishFlush();
        }

        if (_compaction.IsCompleted || _engine.Compactor.IsBehind)
        {
            Compact();
        }
    }

    public ReadOnlyMemory<byte> Get(byte[] key)
    {
        using IKeyValueSnapshot state = _engine.CaptureSnapshot();
        return state.TryGet(key, out KeyValueRecord record) ? record.Value : default;
    }

    public ReadOnlyMemory<byte> GetForUpdate(byte[] key) =>
        _engine.TryGetApplied(key, out KeyValueRecord record) ? record.Value : default;

    public IEnumerable<(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)> Scan(byte[] from)
    {
        using IKeyValueSnapshot state = _engine.CaptureSnapshot();
        foreach (KeyValueRecord record in state.Scan(from, default))
        {
            yield return (record.Key, record.Value);
        }
    }

    public void Settle()
    {
        StartFlush();
        FinishFlush();
        while (Compact())
        {
        }
    }

    public void Dispose() => _engine.Dispose();

    private bool Compact()
    {
        _compaction.Wait();
        _engine.Refresh();
        bool isDue = _engine.Compactor.IsDue;
        _compaction = isDue ? Task.Run(() => _engine.Compactor.Step()) : _compaction;
        return isDue;
    }

    private void StartFlush()
    {
        FinishFlush();
        IBackgroundWork work = _engine.CaptureCheckpoint(Applied, default);
        (_flush, _frozenAt) = ((work, Task.Run(work.Run)), _engine.TotalMemtableBytes);
    }

    private void FinishFlush()
    {
        _flush?.Running.Wait();
        _flush?.Work.Completed();
        _flush = null;
    }
}
