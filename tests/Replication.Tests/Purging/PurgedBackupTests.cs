using Replication.Backup;
using Replication.Hosting;
using Replication.Tests.Backup.Scheduling;

namespace Replication.Tests.Purging;

[Trait("Size", "Large")]
public sealed class PurgedBackupTests : ScheduleTestBase
{
    private readonly string _secret = Markers.New();

    [Fact]
    public async Task The_schedule_starts_a_new_chain_that_has_nothing_erased()
    {
        Options.Compress = false;
        await NewestLevel.WaitAsync([Source]);
        await Store.PutAsync("k", _secret);
        await RunAsync(2);
        await Store.PutAsync("k", "new");
        string[] earlier = [.. Storage.Files.Keys];

        PurgeResult result = await Source.PurgeAsync(["kv"], new() { EndHolds = true, StallTimeout = Patience });
        await RunAsync(2);

        Assert.Equal(RemainingCopyKind.Backup, Assert.Single(result.Remaining).Kind);
        Assert.Equal([null, 1, null, 3], (await BackupArchive.ListAsync(Storage)).Select(each => each.Info!.Parent));
        string[] withSecret = [.. Storage.Files.Where(file => Markers.IsIn(file.Value, _secret)).Select(f => f.Key)];
        Assert.NotEmpty(withSecret);
        Assert.Empty(withSecret.Except(earlier));
        Assert.Equal("new", await (await StartAsync(await RestoreDiskAsync())).OpenStore("kv").GetStringAsync("k"));
    }

    [Fact]
    public async Task No_increment_builds_on_a_backup_from_before_the_purge_of_a_log()
    {
        await NewestLevel.WaitAsync([Source]);
        long position = await Source.OpenLog("log").AppendStringAsync(_secret);
        await BackUpAsync();
        await Source.OpenLog("log").TrimAsync(position + 1);
        await Source.PurgeAsync(["log"], new() { EndHolds = true, StallTimeout = Patience });

        await FailsAsync(BackupError.FullBackupRequired, "'log' was purged", BackUpAsync(incremental: true));

        await BackUpAsync();
        Assert.NotNull((await BackUpAsync(incremental: true)).Parent);
    }

    [Theory]
    [InlineData(30)]
    [InlineData(20_000)]
    public async Task A_full_backup_has_no_compacted_history_and_keeps_the_rest(int bytes)
    {
        await NewestLevel.WaitAsync([Source]);
        await Store.PutAsync("k", Markers.Padded(_secret, bytes));
        long revision = (await Store.PutAsync("k", "second")).Revision;
        await Store.PutAsync("k", "third");
        await Store.CompactAsync(revision);

        await Source.BackupAsync(Storage, new() { Compress = false, Groups = ["kv"] });

        Assert.DoesNotContain(Storage.Files, file => Markers.IsIn(file.Value, _secret));
        IKeyValueStore restored = (await StartAsync(await RestoreDiskAsync())).OpenStore("kv");
        Assert.Equal("third", await restored.GetStringAsync("k"));
        Assert.Contains(Storage.Files, file => file.Value.AsSpan().IndexOf("second"u8) >= 0);
    }
}
