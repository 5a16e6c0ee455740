using Replication.Backup;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Testing.Simulation;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class BackupFailureTests : BackupTestBase
{
    [Fact]
    public async Task Any_damaged_or_missing_file_is_named()
    {
        await WriteTwoBackupsAsync();
        Random random = new(54);
        Assert.Equal(8, Directory.GetFiles(Folder).Length);
        foreach (string path in Directory.GetFiles(Folder).Order())
        {
            (string name, byte[] intact) = (Path.GetFileName(path), await File.ReadAllBytesAsync(path));
            for (int i = 0; i < 30; i++)
            {
                byte[] damaged = [.. intact];
                damaged[random.Next(damaged.Length)] ^= (byte)random.Next(1, 256);
                await File.WriteAllBytesAsync(path, i % 3 == 0 ? intact[..random.Next(intact.Length)] : damaged);
                Exception error = await Assert.ThrowsAsync<BackupException>(() => BackupArchive.VerifyAsync(Location));
                Assert.Contains(name, error.Message, StringComparison.Ordinal);
            }

            // A restore does not read the first backup's copy of the machine.
            InMemoryFileSystem disk = new();
            await File.WriteAllBytesAsync(path, new byte[intact.Length]);
            int number = name.StartsWith("backup-000001", StringComparison.Ordinal) ? 1 : 2;
            await FailsAsync(BackupError.Damaged, name, RestoreToAsync(disk, new() { Backup = number }));
            DirectoryInitializer.CheckEmpty(disk);

            File.Delete(path);
            await FailsAsync(BackupError.Damaged, name, BackupArchive.VerifyAsync(Location));
            await FailsAsync(BackupError.Damaged, name, RestoreToAsync(disk));
            await File.WriteAllBytesAsync(path, intact);
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Incomplete_backups_of_a_schedule_are_skipped_but_damaged_ones_are_not(int byHand)
    {
        for (int number = 1; number <= 4; number++)
        {
            await Store.PutAsync("k", $"{number}");
            await Source.BackupAsync(Location, new() { ScheduledBy = number == byHand ? null : Guid.Empty });
        }

        File.Delete(Path.Combine(Folder, "backup-000003.manifest.json"));
        File.Delete(Path.Combine(Folder, "backup-000004.manifest.json"));
        InMemoryFileSystem disk = new();

        await FailsAsync(BackupError.Damaged, "4 is incomplete", RestoreToAsync(disk, new() { Backup = 4 }));
        await FailsAsync(BackupError.Damaged, "4 is incomplete", BackupArchive.VerifyAsync(Location, 4));
        Assert.Matches("4 was skipped", Assert.Single((await BackupArchive.VerifyAsync(Location))[1].Warnings));
        Assert.Matches("4 was skipped", Assert.Single((await RestoreToAsync(disk))[0].Warnings));
        Assert.Equal("2", await (await StartAsync(disk)).KeyValueStore("kv").GetStringAsync("k"));

        await File.WriteAllTextAsync(Path.Combine(Folder, "backup-000002.manifest.json"), "{");
        await FailsAsync(BackupError.Damaged, "manifest.json", RestoreToAsync(new InMemoryFileSystem()));
    }

    [Fact]
    public async Task Verifying_goes_on_after_a_damaged_backup()
    {
        for (int number = 1; number <= 3; number++)
        {
            await BackUpAsync();
        }

        File.Delete(Path.Combine(Folder, "backup-000001.000001.data"));
        await File.WriteAllTextAsync(Path.Combine(Folder, "backup-000003.000001.data"), "");

        Exception error = await Assert.ThrowsAsync<BackupException>(() => BackupArchive.VerifyAsync(Location));
        Assert.Matches(@"backup-000003.*backup-000001.*intact: 2\.", error.Message);
    }

    [Fact]
    public async Task A_location_refuses_a_backup_of_an_unrelated_cluster()
    {
        await WriteTwoBackupsAsync();
        Source = await StartNewAsync();
        await Store.PutAsync("k", "foreign");

        await FailsAsync(BackupError.Invalid, "unrelated stores", BackUpAsync());

        Assert.Equal("b", await (await RestoreAsync()).KeyValueStore("kv").GetStringAsync("k"));
    }

    [Fact]
    public async Task An_unreadable_older_backup_blocks_neither_a_full_backup_nor_its_restore()
    {
        await WriteTwoBackupsAsync();
        await using FileStream locked =
            new(Path.Combine(Folder, "backup-000002.manifest.json"), FileMode.Open, FileAccess.Write, FileShare.None);

        await FailsAsync(BackupError.Unavailable, "Cannot read", BackUpAsync(incremental: true));
        Assert.Matches("could not be compared", Assert.Single((await BackUpAsync()).Warnings));
        Assert.Matches("could not be compared", (await RestoreToAsync(new InMemoryFileSystem()))[0].Warnings[0]);
    }

    [Fact]
    public async Task Bad_requests_change_nothing()
    {
        InMemoryFileSystem disk = new();
        await FailsAsync(BackupError.Invalid, "no backup in", RestoreToAsync(disk));
        await FailsAsync(BackupError.Invalid, "'x'", Source.BackupAsync(Location, new() { Groups = ["kv", "x"] }));
        Assert.Empty(Directory.GetFiles(Folder));

        await WriteTwoBackupsAsync();
        (string, RestoreOptions)[] cases =
        [
            ("revisions 1 to 5", new() { Revision = 0 }), ("revisions 1 to 5", new() { Revision = 6 }),
            ("revisions 1 to 5", new() { Timestamp = new(long.MaxValue) }), ("from 2 to", new() { Epoch = 1 }),
            ("no backup 3", new() { Backup = 3 }), ("no group 'x'", new() { Groups = ["x"] }),
            ("one store", new() { Groups = ["log"], Revision = 3 }), ("oldest copy", new() { Timestamp = new(1) }),
        ];
        foreach ((string text, RestoreOptions options) in cases)
        {
            await FailsAsync(BackupError.Invalid, text, RestoreToAsync(disk, options));
        }

        string manifest = Path.Combine(Folder, "backup-000002.manifest.json");
        await FailsAsync(BackupError.Unavailable, "exists", Location.CreateAsync(Path.GetFileName(manifest), default));
        await RestoreToAsync(disk);
        await Assert.ThrowsAsync<DataDirectoryException>(() => RestoreToAsync(disk, new() { Backup = 1 }));
        Assert.Equal("b", await (await StartAsync(disk)).KeyValueStore("kv").GetStringAsync("k"));

        await File.WriteAllTextAsync(manifest, """{"format":5}""");
        await FailsAsync(BackupError.Invalid, "has format 5", BackupArchive.VerifyAsync(Location));
    }

    [Fact]
    public async Task A_restore_that_stops_at_any_flush_starts_whole_or_not_at_all()
    {
        await Source.CreateStoreAsync("listed");
        await WriteTwoBackupsAsync();
        for (int stopAt = 0; ; stopAt++)
        {
            // The cleanup fails too, which leaves the directory as a killed process would.
            InMemoryFileSystem disk = new();
            FaultyFileSystem dying = new(disk);
            FileFault fault = dying.FailOn(
                call => call.Operation is FileOperation.Sync or FileOperation.SyncDirectory, stopAt, DiskError.NoSpace);
            dying.FailOn(call => fault.Hit is not null && call.Path == IdentityFile.Name, 0, DiskError.NoSpace);
            Exception? error = await Record.ExceptionAsync(() => RestoreToAsync(dying));
            if (fault.Hit is null)
            {
                Assert.True(error is null && stopAt > 10);
                return;
            }

            // Only marking a log as cleanly closed may fail without an error.
            if (error is null || DataDirectory.IsInitialized(disk))
            {
                Assert.Equal(await DumpAsync(Store), await DumpAsync((await StartAsync(disk)).KeyValueStore("kv")));
                continue;
            }

            Assert.IsType<StorageFailedException>(error);
            Assert.Throws<DataDirectoryException>(() => DirectoryInitializer.CheckEmpty(disk));
        }
    }

    [Fact]
    public async Task A_stalled_backup_blocks_neither_writes_nor_checkpoints_and_keeps_its_state()
    {
        await FillAsync('a');
        string[] expected = await DumpAsync(Store);
        await Source.BackupAsync(new StallingStorage(Location, async () =>
        {
            var before = Source.Status("kv").AppliedId.Index;
            await Store.CompactAsync((await FillAsync('b')).Max(write => write.Revision));
            await Wait.UntilAsync(() => Source.Status("kv").CheckpointId.Index > before);
        }));
        Assert.Equal(expected, await DumpAsync((await RestoreAsync()).KeyValueStore("kv")));

        // A cancelled backup removes its files.
        using CancellationTokenSource stop = new();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => Source.BackupAsync(new StallingStorage(Location, stop.CancelAsync), null, stop.Token));
        Assert.Single(await BackupArchive.VerifyAsync(Location));

        Task<TransactionResult[]> FillAsync(char fill) =>
            Task.WhenAll(Enumerable.Range(0, 100).Select(i => Store.PutAsync($"k{i}", new string(fill, 100_000))));
    }
}
