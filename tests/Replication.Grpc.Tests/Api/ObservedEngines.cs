using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Grpc.Tests.Api;

/// <summary>The default engine, with a callback for each value that a reader loads.</summary>
internal sealed class ObservedEngines(Action onRead) : IKeyValueEngineFactory
{
    public IKeyValueEngine Open(
        IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
        new Engine(ReplicaHostDefinition.DefaultEngines.Open(files, records, directory, options), onRead);

    private sealed class Engine(IKeyValueEngine inner, Action onRead) : IKeyValueEngine
    {
        public LogId CheckpointId => inner.CheckpointId;

        public ReadOnlyMemory<byte> CheckpointAttachment => inner.CheckpointAttachment;

        public long UnwrittenBytes => inner.UnwrittenBytes;

        public long IndexBytes => inner.IndexBytes;

        public void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations) =>
            inner.Apply(context, mutations);

        public bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record) =>
            inner.TryGetApplied(key, out record);

        public void Publish() => inner.Publish();

        public IKeyValueSnapshot CaptureSnapshot() => new Snapshot(inner.CaptureSnapshot(), onRead);

        public IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp) => inner.CaptureSnapshotAt(timestamp);

        public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment) =>
            inner.CaptureCheckpoint(id, attachment);

        public IKeyValueInstallation CaptureInstall() => inner.CaptureInstall();

        public void Dispose() => inner.Dispose();
    }

    private sealed class Snapshot(IKeyValueSnapshot inner, Action onRead) : IKeyValueSnapshot
    {
        public LogId Id => inner.Id;

        public HybridTimestamp Timestamp => inner.Timestamp;

        public bool TryGet(ReadOnlySpan<byte> key, out KeyValueRecord record)
        {
            onRead();
            return inner.TryGet(key, out record);
        }

        public IEnumerable<KeyValueRecord> Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> before)
        {
            foreach (KeyValueRecord record in inner.Scan(from, before))
            {
                onRead();
                yield return record;
            }
        }

        public void Dispose() => inner.Dispose();
    }
}
