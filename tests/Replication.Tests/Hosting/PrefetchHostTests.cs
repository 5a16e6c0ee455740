using Replication.Storage.Tables;
using static Replication.TestSupport.TestCluster;
using static Replication.Tests.Hosting.SmallTableNode;

namespace Replication.Tests.Hosting;

public sealed class PrefetchHostTests
{
    [Fact]
    public async Task One_batch_on_a_slow_disk_has_several_reads_in_flight()
    {
        await using SmallTableNode node = await SmallTableNode.StartAsync();

        // Each row fills half a block, so the rows of the batch are in a dozen tables.
        KeyValueWriteResult fill = await WriteAsync(step: 1, new byte[3500]);
        await UntilAsync(() => node.Host.Status(StoreName).CheckpointId.Index >= fill.Id.Index);
        TableFolder folder = node.EngineOf(StoreName).Store.Folder;
        long milliseconds = 0;
        folder.Cache.Latency.Clock = () => TimeSpan.FromMilliseconds(Interlocked.Increment(ref milliseconds));
        await node.Store.PutAsync(Bytes("001"), Bytes("cold"));
        await node.Store.PutAsync(Bytes("051"), Bytes("cold"));
        Assert.True(folder.Cache.Latency.IsSlow);

        Task<KeyValueWriteResult> write;
        int reading = 0;
        using (Gate gate = new())
        {
            node.Files.HasRead = (path, _) =>
            {
                if (path.EndsWith(TableFolder.Extension, StringComparison.Ordinal))
                {
                    Interlocked.Increment(ref reading);
                    gate.Pass();
                }
            };
            write = Task.Run(() => WriteAsync(step: 5, Bytes("new")));
            await UntilAsync(() => Volatile.Read(ref reading) >= 8);
        }

        Assert.Equal(WriteOutcome.Committed, (await write).Outcome);
        Assert.Equal(3, (await node.Store.GetAsync(Bytes("115"))).Value.Length);

        Task<KeyValueWriteResult> WriteAsync(int step, ReadOnlyMemory<byte> value) => node.Store.TryWriteAsync(
            Enumerable.Range(0, 120 / step).Aggregate(
                new KeyValueBatch(), (batch, key) => batch.Put(Bytes($"{key * step:D3}"), value))).AsTask();
    }
}
