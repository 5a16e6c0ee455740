using Replication.Hosting;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class SpillOnFullDiskTests
{
    [Fact]
    public async Task An_entry_that_does_not_fit_waits_for_space_across_a_restart()
    {
        const int Keys = 20;
        TimeSpan timeout = Patience;
        await using TestCluster cluster = await StoreClusters.StartAsync(1, options =>
        {
            (options.MemoryLimitBytes, options.DiskReserveBytes) = (256 << 20, 16 << 20);
            options.WriteTimeout = timeout;
        });
        await cluster.StopAllAsync();

        // The first spill of the batch takes the last free space.
        (bool isSmall, bool isFull) = (false, false);
        InterceptingFileSystem disk = new(cluster.DiskOf(1), change =>
        {
            if (isSmall && Thread.CurrentThread.Name == "replication worker"
                && change.EndsWith(".table", StringComparison.Ordinal))
            {
                isFull = true;
            }
        })
        {
            FreeBytes = () => isSmall && isFull ? 1 << 20 : null,
        };
        await cluster.StartNodeAsync(1, disk);
        ReplicaHost host = await cluster.LeaderAsync();
        byte[] value = new byte[1_000_000];
        KeyValueBatch appends = new();
        for (int key = 0; key < Keys; key++)
        {
            Assert.Equal(WriteOutcome.Committed, (await host.Kv().PutAsync(Bytes($"{key}"), value)).Outcome);
            appends.Append(Bytes($"{key}"), Bytes("+"));
        }

        isSmall = true;
        _ = host.Kv().TryWriteAsync(appends).AsTask();
        await UntilAsync(() => isFull);
        await cluster.StopNodeAsync(host);
        Assert.Null(host.Fault);

        TornTailTests.LineLog log = new();
        cluster.Loggers = log;
        timeout = TimeSpan.FromSeconds(1);
        host = await cluster.StartNodeAsync(1, disk);
        await UntilAsync(() => log.Lines.Any(line => line.Contains("Add space;", StringComparison.Ordinal)));
        Assert.Equal(value.Length, (await host.Kv().GetAsync(Bytes("0"), ReadConsistency.Eventual)).Value.Length);

        isSmall = false;
        for (int key = 0; key < Keys; key++)
        {
            Assert.Equal(value.Length + 1, (await host.Kv().GetAsync(Bytes($"{key}"))).Value.Length);
        }
    }
}
