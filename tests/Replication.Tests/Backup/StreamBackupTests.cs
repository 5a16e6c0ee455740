using Replication.Hosting;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Log;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Backup;

public sealed class StreamBackupTests : BackupTestBase
{
    [Fact]
    public async Task A_restore_keeps_headers_retention_and_cursors_and_ends_claims()
    {
        ReplicatedLog log = Source.ReplicatedLog("log");
        await log.AppendBatchAsync(Batch(3, 5000, "large"));
        LogConsumerClaim claim = await log.ConsumeAllAsync();
        await log.AppendBatchAsync(Batch(2, 10, "small"));
        await log.SetRetentionAsync(new() { MaxBytes = 1 << 20 });
        await BackUpAsync();

        ReplicatedLog restored = (await RestoreAsync()).ReplicatedLog("log");

        Assert.Equal(await log.DescribeAsync(), await restored.DescribeAsync());
        await restored.AssertResumesAsync(claim, 4);
        await restored.TrimAsync(5);
        Assert.Equal(28, (await restored.GetInfoAsync()).SizeBytes);
    }

    [Fact]
    public async Task A_restore_to_a_custom_engine_does_not_drop_headers_or_consumers()
    {
        await Source.ReplicatedLog("log").AppendBatchAsync(Batch(1, 1, "kept"));
        await AssertRefusedAsync();
        await Source.ReplicatedLog("log").TrimAsync(2);
        await Source.ReplicatedLog("log").ConsumeAllAsync();
        await AssertRefusedAsync();

        async Task AssertRefusedAsync()
        {
            await Source.BackupAsync(Location, new() { Groups = ["log"] });
            Exception error = await Assert.ThrowsAsync<NewerFormatException>(() =>
                RestoreToAsync(new InMemoryFileSystem(), new() { Engines = new RevisionGateTests.CustomEngines() }));
            Assert.Contains("has headers, consumers", error.Message, StringComparison.Ordinal);
        }
    }
}
