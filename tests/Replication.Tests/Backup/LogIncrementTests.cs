using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Tests.Geo;
using Replication.Tests.Kv.Revisions;
using Replication.Tests.Log;
using static Replication.Tests.Log.LogStreams;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class LogIncrementTests : BackupTestBase
{
    private ReplicatedLog Events => Source.ReplicatedLog("log");

    [Fact]
    public async Task Every_backup_of_a_random_chain_restores_exactly()
    {
        Random random = new(69);
        List<string[]> expected = [];
        LogConsumerClaim claim = null!;
        long last = 0;
        for (int round = 0; round < 10; round++)
        {
            (long before, int count) = (last, round % 4 == 3 ? 0 : random.Next(2, 9));
            for (; last < before + count; last++)
            {
                await Events.AppendBatchAsync(Batch(1, random.Next(1, 6000), last % 2 == 0 ? $"{last}" : null));
            }

            // Round 5 trims all of the previous backup, and a record that no backup has.
            await Events.TrimAsync(round == 5 ? before + 2 : random.NextInt64(before) + 1);
            await Events.SetRetentionAsync(new() { MaxBytes = (1 << 20) + round });
            claim = await Events.ConsumeAllAsync($"c{round % 3}");
            GroupBackupInfo copy = await IncrementAsync(Source);
            Assert.Equal(round is not (0 or 5), copy.IsIncremental);
            Assert.InRange(copy.Bytes, 1, 1000 + (count * 6100));
            expected.Add(await DescribeAsync(Events));
        }

        ReplicatedLog restored = null!;
        for (int backup = 1; backup <= expected.Count; backup++)
        {
            restored = (await RestoreAsync(new() { Backup = backup })).ReplicatedLog("log");
            Assert.Equal(expected[backup - 1], await DescribeAsync(restored));
        }

        await restored.AssertResumesAsync(claim, last + 1);
    }

    [Fact]
    public async Task A_restore_to_a_time_uses_an_increment_of_an_earlier_chain()
    {
        await Events.AppendStringAsync("a");
        await IncrementAsync(Source);
        await Events.AppendStringAsync("b");
        HybridTimestamp time = (await IncrementAsync(Source)).Position.Timestamp;
        string[] expected = await DescribeAsync(Events);
        await Events.AppendStringAsync("c");
        await Events.TrimAsync(2);
        await IncrementAsync(Source);
        await Source.BackupAsync(Location, new() { Groups = ["log"] });

        ReplicaHost host = await RestoreAsync(new() { Timestamp = time });

        Assert.Equal(expected, await DescribeAsync(host.ReplicatedLog("log")));
    }

    [Fact]
    public async Task A_restored_log_that_reuses_positions_is_copied_in_full()
    {
        await Events.AppendStringAsync("kept");
        await IncrementAsync(Source);
        await Events.AppendStringAsync("abandoned");
        await IncrementAsync(Source);
        Source = await RestoreAsync(new() { Backup = 1 });
        await Events.AppendBatchAsync(Batch(2));

        Assert.False((await IncrementAsync(Source)).IsIncremental);
        Assert.True((await IncrementAsync(Source)).IsIncremental);

        Assert.Equal(await DescribeAsync(Events), await DescribeAsync((await RestoreAsync()).ReplicatedLog("log")));
    }

    [Fact]
    public async Task A_log_leaves_out_only_records_that_the_previous_backup_has()
    {
        await Events.AppendBatchAsync(Batch(3));
        LogExtent same = await ExportAsync(null);
        Assert.Equal(3, (await ExportAsync(same)).After);
        LogExtent[] others =
        [
            same with { First = 2 }, same with { Last = 4 }, same with { Last = long.MinValue },
            same with { HistoryId = same.HistoryId + 1 }, same with { LastTimestamp = same.LastTimestamp + 1 },
        ];
        foreach (LogExtent other in others)
        {
            Assert.Equal(0, (await ExportAsync(other)).After);
        }

        async Task<LogExtent> ExportAsync(LogExtent? previous) => (await Source.BackupSource.ExportAsync(
            new("log", 1, default, 0, 0) { PreviousLog = previous }, _ => Task.CompletedTask, default)).Log!;
    }

    [Fact]
    public async Task A_standby_continues_the_chain_of_its_primary_with_exact_sizes()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await east.Log().AppendBatchAsync(Batch(4));
        await east.Log().TrimAsync(3);
        await west.FollowLogAsync(east);
        await IncrementAsync(east.Host, LogSites.Name);
        await east.GeoLog().AppendBatchAsync(Batch(6));

        Assert.True((await IncrementAsync(west.Host, LogSites.Name)).IsIncremental);

        ReplicatedLog restored = (await RestoreAsync()).ReplicatedLog(LogSites.Name);
        Assert.Equal(await DescribeAsync(east.Log()), await DescribeAsync(restored));
        await restored.TrimAsync(6);
        Assert.Equal(50, (await restored.GetInfoAsync()).SizeBytes);
    }

    [Fact]
    public async Task Records_from_before_the_log_had_a_history_are_part_of_a_later_chain()
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        Source = await StartAsync(disk, engines: new RevisionGateTests.CustomEngines());
        await Source.ReplicatedLog("log").AppendStringAsync("old");
        await IncrementAsync(Source, "log");
        Assert.False((await IncrementAsync(Source, "log")).IsIncremental);

        await Source.DisposeAsync();
        Source = await StartAsync(disk);
        ReplicatedLog log = Source.ReplicatedLog("log");
        await Wait.UntilAsync(async () => (await IncrementAsync(Source, "log")).IsIncremental);
        await log.AppendBatchAsync(Batch(2, header: "new"));
        await IncrementAsync(Source, "log");

        Assert.Equal(await DescribeAsync(log), await DescribeAsync((await RestoreAsync()).ReplicatedLog("log")));
    }

    private static async Task<string[]> DescribeAsync(ReplicatedLog log)
    {
        await log.GetInfoAsync();
        return [.. await log.DescribeAsync(), .. (await log.RecordsAsync()).Select(record => $"{record}")];
    }

    private async Task<GroupBackupInfo> IncrementAsync(ReplicaHost host, string log = "log") =>
        (await host.BackupAsync(Location, new() { Incremental = true, Groups = [log] })).Groups[0];
}
