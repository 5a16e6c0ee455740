using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Engine;
using static Replication.TestSupport.TestCluster;
using static Replication.Tests.Hosting.SmallTableNode;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class CompactionHostTests
{
    private const int Keys = 20;
    private const int ValueBytes = 2000;

    [Fact]
    public async Task Checkpoints_pass_a_stuck_compaction_and_then_writes_wait_for_it()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();
        Task<KeyValueWriteResult>? write = null;
        using (Gate gate = new())
        {
            node.CompactionSyncs = gate.Pass;
            await ReachStepAsync(node, gate);
            await UntilAsync(() =>
            {
                write = write is { IsCompleted: false } ? write : OverwriteAsync(node.Store);
                return node.Measure(MetricNames.CompactionStalls) > 0;
            });

            Assert.InRange(node.Measure(MetricNames.CompactionBacklog), 8, 40);
            Assert.True((await node.Store.GetAsync(Bytes("0/0"))).Found);
        }

        Assert.Equal(WriteOutcome.Committed, (await write!).Outcome);
        await UntilAsync(() => node.EngineOf(StoreName).Store.TopRuns < 2);
        await node.Host.ReplicatedLog(LogName).TryAppendAsync(new byte[100_000]);
        await UntilAsync(() => node.EngineOf(LogName).UnwrittenBytes == 0);
        Assert.Equal(1, await node.Host.ReplicatedLog(LogName).ReadAsync(1).CountAsync());
        string[] instruments =
            [MetricNames.TableSize, MetricNames.TableBytesWritten, MetricNames.CacheMisses, MetricNames.CacheLimit];
        Assert.All(instruments, name => Assert.True(node.Measure(name) > 0, name));
    }

    [Fact]
    public async Task A_failed_flush_in_a_step_stops_the_node_and_loses_nothing()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();
        using (Gate gate = new())
        {
            node.CompactionSyncs = () =>
            {
                gate.Pass();
                throw new StorageFailedException("The flush failed.");
            };
            await ReachStepAsync(node, gate);
        }

        await UntilAsync(() => node.Host.Fault is not null);
        Assert.Contains("compaction", node.Host.Fault!.Message, StringComparison.Ordinal);
        await node.Host.DisposeAsync();
        node.CompactionSyncs = null;
        await node.OpenAsync();
        Assert.Equal(Keys, (await node.Store.ScanAsync(default, default, 100)).Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Removing_the_group_or_stopping_the_host_cancels_a_step_and_waits_for_it(bool removes)
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();
        LsmEngine engine = node.EngineOf(StoreName);
        Task ended;
        using (Gate gate = new())
        {
            node.CompactionSyncs = gate.Pass;
            await ReachStepAsync(node, gate);
            ended = removes ? node.Host.RemoveGroupAsync(StoreName) : node.Host.DisposeAsync().AsTask();
            await UntilAsync(() => !engine.Compactor.IsDue);
            Assert.False(ended.IsCompleted);
        }

        await ended;
        Assert.Null(node.Host.Fault);
        Assert.Equal(removes, node.Disk.List(engine.Store.Folder.Directory).Count == 0);
    }

    [Fact]
    public async Task A_full_node_recovers_through_deletes_and_trims_once_a_long_reader_ends()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();
        ReplicatedLog log = node.Host.ReplicatedLog(LogName);
        for (int i = 0; i < 40; i++)
        {
            await node.Store.TryPutAsync(Bytes($"{i}"), new byte[100_000]);
            await log.TryAppendAsync(new byte[100_000]);
        }

        LsmEngine engine = node.EngineOf(StoreName);
        await UntilAsync(() => engine.UnwrittenBytes == 0 || engine.Store.FileBytes > 4_000_000);
        await UntilAsync(() => node.EngineOf(LogName).UnwrittenBytes < 100_000 && !engine.Compactor.IsDue);
        using (IKeyValueSnapshot reader = engine.CaptureSnapshot())
        {
            node.Disk.CapacityBytes += (252 << 20) - node.Disk.GetFreeBytes();
            await UntilAsync(async () => (await PutAsync()).Reason == RejectReason.DiskFull);
            (await node.Store.CommitAsync(new KeyValueTransaction().Then(TxnOperation.DeleteRange(KeyRange.All))))
                .EnsureCommitted();
            Assert.Equal(WriteOutcome.Committed, (await log.TrimAsync(41)).Outcome);
            await UntilAsync(() => engine.Store.FileBytes < 500_000 && node.FilesOf(LogName) < 10);
            Assert.Equal(40, reader.Scan(Bytes("0"), Bytes("a")).Count());
        }

        await UntilAsync(() => node.FilesOf(StoreName) < 20);
        await UntilAsync(async () => (await PutAsync()).Outcome == WriteOutcome.Committed);

        ValueTask<KeyValueWriteResult> PutAsync() => node.Store.TryPutAsync(Bytes("key"), Bytes("value"));
    }

    [Fact]
    public async Task Neither_commands_nor_synchronous_continuations_read_a_table_within_a_step()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync(continuesInline: true);
        (KeyValueStore store, ReplicatedLog log) = (node.Store, node.Host.ReplicatedLog(LogName));
        string? blocked = null;
        node.Files.Reading = () =>
        {
            if (StepLoop.IsInStep && Environment.StackTrace is var stack
                && Thread.CurrentThread.Name != "replication background"
                && stack.Contains("Storage.Tables", StringComparison.Ordinal))
            {
                blocked = stack;
            }
        };
        long lease = (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        ReadOnlyMemory<byte> cold = Bytes("-1/0");
        await CheckpointAsync(node, prefix: -1);
        Func<Task>[] calls =
        [
            () => store.GetAsync(cold).AsTask(),
            () => store.GetAsync(cold, ReadConsistency.Eventual).AsTask(),
            () => store.MultiGetAsync([cold], ReadConsistency.Eventual).AsTask(),
            () => store.ScanAsync(default, default, 5, ReadConsistency.Eventual).AsTask(),
            () => log.ReadAsync(1, ReadConsistency.Eventual).CountAsync().AsTask(),
            () => store.KeepAliveAsync(lease).AsTask(),
            () => store.GetLeaseAsync(lease).AsTask(),
            () => store.TryPutAsync(Bytes("large"), new byte[40_000]).AsTask(),
            () => Commit(TxnOperation.Put("leased", "value", leaseId: lease)),
            () => store.TryDeleteAsync(Bytes("leased")).AsTask(),
            () => Commit(TxnOperation.Put("expiring", "value", TimeSpan.FromHours(1))),
            () => Commit(TxnOperation.Increment("counter")),
            () => store.WriteTentativeAsync(new KeyValueTransaction().Then(TxnOperation.Delete("0/1"))).AsTask(),
        ];
        await Task.Run(async () =>
        {
            for (int round = 0; round < 3 * calls.Length; round++)
            {
                await log.TryAppendAsync(new byte[20_000]);
                await OverwriteAsync(store, round);
                await calls[round % calls.Length]();
            }
        });

        Assert.True(blocked is null, blocked);
        await UntilAsync(() => node.EngineOf(StoreName).Store.Folder.Cache.OpenFiles.Reads > 0);

        Task Commit(TxnOperation operation) => store.TryCommitAsync(new KeyValueTransaction().Then(operation)).AsTask();
    }

    private static Task<KeyValueWriteResult> OverwriteAsync(KeyValueStore store, int prefix = 0) => store.TryWriteAsync(
        Enumerable.Range(0, Keys).Aggregate(
            new KeyValueBatch(), (batch, key) => batch.Put(Bytes($"{prefix}/{key}"), new byte[ValueBytes]))).AsTask();

    private static async Task CheckpointAsync(SmallTableNode node, int prefix)
    {
        KeyValueWriteResult write = await OverwriteAsync(node.Store, prefix);
        await UntilAsync(() => node.Host.Status(StoreName).CheckpointId.Index >= write.Id.Index);
    }

    // Four checkpoints need a merge, and are too few to stall a write.
    private static async Task ReachStepAsync(SmallTableNode node, Gate gate)
    {
        for (int round = 0; round < 4; round++)
        {
            await CheckpointAsync(node, prefix: 0);
        }

        await gate.Entered;
    }
}
