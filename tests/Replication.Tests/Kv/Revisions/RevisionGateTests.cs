using Replication.Hosting;
using Replication.StateMachines;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.Hosting;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Revisions;

public sealed class RevisionGateTests
{
    [Fact]
    public async Task A_custom_engine_keeps_the_old_operations()
    {
        using SingleNode node = new() { Engines = new CustomEngines() };
        await using ReplicaHost host = await node.StartAsync(definition => definition.KeyValueStores.Add(Store));

        await AssertOnlyOldOperationsAsync(host.Kv());
    }

    private static async Task AssertOnlyOldOperationsAsync(KeyValueStore store)
    {
        KeyValueWriteResult write = await store.TryCommitBatchAsync(
            new KeyValueBatch().Put(Bytes("a"), Bytes("1")), new() { Durability = WriteDurability.All });
        Assert.Equal((WriteOutcome.Committed, default(StorePosition)), (write.Outcome, write.Position));
        Func<Task>[] calls =
        [
            () => store.RunAsync(Delete("a")), () => store.WriteTentativeAsync(Txn(Delete("a"))).AsTask(),
            () => store.ReadAsync("a", ReadConsistency.Snapshot(1)), () => store.GrantLeaseAsync(Hour).AsTask(),
            () => store.CompactAsync(1).AsTask(), () => store.HoldHistoryAsync(1, 1, Hour).AsTask(),
            () => store.ReadChangesAsync(AllChanges).AsTask(), store.Watch(AllChanges).NextAsync,
        ];
        await Task.WhenAll(calls.Select(call => RefusedAsync(StoreError.RevisionsUnavailable, call)));
        foreach (string level in "linearizable bounded:1h prefix eventual".Split(' '))
        {
            Assert.Equal("1", await store.GetStringAsync("a", ReadConsistency.Parse(level)));
        }

        Assert.Equal("a=1", Show(await store.EnumerateAsync().ToListAsync()));
    }

    internal sealed class CustomEngines : IKeyValueEngineFactory
    {
        public IKeyValueEngine Open(
            IFileSystem files, IRecordLogFactory records, string directory, KeyValueEngineOptions options) =>
            new CustomEngine(ReplicaHostDefinition.DefaultEngines.Open(files, records, directory, options));
    }

    /// <summary>Implements only what the first release required.</summary>
    internal sealed class CustomEngine(IKeyValueEngine inner) : IKeyValueEngine
    {
        public Func<IKeyValueInstallation> Installs { get; init; } = inner.CaptureInstall;

        public LogId CheckpointId => inner.CheckpointId;

        public ReadOnlyMemory<byte> CheckpointAttachment => inner.CheckpointAttachment;

        public long UnwrittenBytes => inner.UnwrittenBytes;

        public void Apply(in ApplyContext context, ReadOnlySpan<KeyValueMutation> mutations) =>
            inner.Apply(context, mutations);

        public bool TryGetApplied(ReadOnlySpan<byte> key, out KeyValueRecord record) =>
            inner.TryGetApplied(key, out record);

        public void Publish() => inner.Publish();

        public IKeyValueSnapshot CaptureSnapshot() => inner.CaptureSnapshot();

        public IKeyValueSnapshot? CaptureSnapshotAt(HybridTimestamp timestamp) => inner.CaptureSnapshotAt(timestamp);

        public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment) =>
            inner.CaptureCheckpoint(id, attachment);

        public IKeyValueInstallation CaptureInstall() => Installs();

        public void Dispose() => inner.Dispose();
    }
}
