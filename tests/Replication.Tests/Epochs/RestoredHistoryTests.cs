using Replication.Hosting;
using Replication.Tests.Backup;
using Replication.Tests.Kv.Revisions;
using static Replication.Tests.Epochs.CursorTests;

namespace Replication.Tests.Epochs;

public sealed class RestoredHistoryTests : BackupTestBase
{
    [Theory]
    [InlineData(0, false)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    public async Task Only_the_cursors_of_restored_records_continue(int records, bool trims)
    {
        LogCursor kept = await AppendAsync(Source.ReplicatedLog("log"), "kept");
        await BackUpAsync();
        LogCursor lost = await AppendAsync(Source.ReplicatedLog("log"), "lost");

        ReplicatedLog log = (await RestoreAsync()).ReplicatedLog("log");
        for (int i = 0; i < records; i++)
        {
            await log.AppendStringAsync("new");
        }

        Assert.Equal(records, await log.ReadAfterAsync(kept).CountAsync());
        Assert.Equal(kept, (await log.ReadAfterAsync(default).SingleAsync(r => r.HistoryId == kept.HistoryId)).Cursor);
        await log.TrimAsync(trims ? lost.Position + 1 : 1);
        await LostAsync(log.SubscribeAfterAsync(lost).FirstAsync().AsTask());
    }

    [Fact]
    public async Task A_backup_from_before_histories_loses_later_cursors_and_exceeds_later_epochs()
    {
        InMemoryFileSystem disk = new();
        DataDirectory.Initialize(disk, TestCluster.ClusterId, new(1), [TestCluster.Member(1)], Guid.NewGuid());
        Source = await StartAsync(disk, engines: new RevisionGateTests.CustomEngines());
        LogCursor kept = await AppendAsync(Source.ReplicatedLog("log"), "kept");
        await BackUpAsync();
        LogCursor lostBefore = await AppendAsync(Source.ReplicatedLog("log"), "lost");
        await Source.DisposeAsync();
        Source = await StartAsync(disk);
        LogCursor lostAfter = await AppendAsync(Source.ReplicatedLog("log"), "lost");
        await Store.PutAsync("k", "v");
        await BackUpAsync();

        ReplicaHost restored = await RestoreAsync(new() { Backup = 1 });

        Assert.Equal(2, (await restored.KeyValueStore("kv").PutAsync("k", "v")).Position.Epoch);
        ReplicatedLog log = restored.ReplicatedLog("log");
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => log.AppendStringAsync("new")));
        Assert.Equal((0, true), (lostBefore.HistoryId, lostAfter.HistoryId != 0));
        Assert.Equal(4, await log.ReadAfterAsync(kept).CountAsync());
        await LostAsync(log.ReadAfterAsync(lostBefore).FirstAsync().AsTask());
        await LostAsync(log.ReadAfterAsync(lostAfter).FirstAsync().AsTask());
    }

    [Fact]
    public async Task An_older_backup_starts_above_the_epochs_of_newer_ones()
    {
        await Store.PutAsync("k", "v");
        await BackUpAsync();
        await Source.Links("kv").RaiseEpochAsync(6);
        await BackUpAsync();

        var groups = await RestoreToAsync(new InMemoryFileSystem(), new() { Backup = 1, Groups = ["kv"] });

        Assert.Equal(7, Assert.Single(groups).Position.Epoch);
    }
}
