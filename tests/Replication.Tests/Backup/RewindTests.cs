using Replication.Backup;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Tests.Geo;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class RewindTests : BackupTestBase
{
    [Theory]
    [InlineData(256 << 20)]
    [InlineData(1 << 20)]
    public async Task Any_point_in_the_history_of_a_full_backup_is_restored_exactly(int historyBytes)
    {
        Source = await StartNewAsync(store => store.MaxHistoryBytes = historyBytes);
        await Store.HoldHistoryAsync(1, 1, TimeSpan.FromHours(1));
        Random random = new(historyBytes);
        long lease = (await Store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        List<StorePosition> points = [];
        for (int i = 0; i < 120; i++)
        {
            string value = new((char)('A' + (i % 26)), random.Next(i % 20 == 0 ? 400_000 : 20_000));
            points.Add((await Store.CommitAsync(new KeyValueTransaction().Then(
                TxnOperation.Put($"k{random.Next(19)}", value, leaseId: random.Next(2) * lease),
                TxnOperation.Put($"k{random.Next(19)}", "", TimeSpan.FromHours(2)),
                TxnOperation.Delete($"k{random.Next(19)}")))).Position);
        }

        await Store.RevokeLeaseAsync(lease);
        await BackUpAsync();
        await Store.PutAsync("k1", "in an increment");
        await BackUpAsync(incremental: true);

        foreach (int at in (int[])[1, 20, 59, 100, 118, 119])
        {
            (long revision, HybridTimestamp time) = (points[at].Revision, points[at].Timestamp);
            RestoreOptions options = at % 2 == 0 ? new() { Timestamp = time } : new() { Revision = revision };
            KeyValueStore store = (await RestoreAsync(options)).KeyValueStore("kv");
            string[] expected = await DumpAsync(Store, ReadConsistency.Snapshot(revision));
            Assert.Equal(expected, await DumpAsync(store));

            // The history goes on from the restored revision, and the lease has exactly its keys of that time.
            Assert.Equal(
                revision + RevisionGaps.Step + 1, (await store.PutAsync("next", new string('n', 70_000))).Revision);
            await store.DeleteAsync("next");
            ReadConsistency past = ReadConsistency.Snapshot(revision - 1);
            Assert.Equal(await DumpAsync(Store, past), await DumpAsync(store, past));
            await store.RevokeLeaseAsync(lease);
            Assert.Equal(expected.Where(row => row.Split(' ')[^1] != $"{lease}"), await DumpAsync(store));
        }
    }

    [Fact]
    public async Task A_point_is_looked_up_in_older_backups()
    {
        await Source.ReplicatedLog("log").AppendStringAsync("early");
        await BackUpAsync();
        await Task.Delay(5);
        StorePosition good = (await Store.PutAsync("k", "good")).Position;
        await Task.Delay(5);
        long last = (await Store.PutAsync("k", "mistake")).Revision;
        await Source.ReplicatedLog("log").AppendStringAsync("late");
        await BackUpAsync();
        await Store.CompactAsync(last);
        await BackUpAsync();

        ReplicaHost host = await RestoreAsync(new() { Timestamp = good.Timestamp });

        Assert.Equal("good", await host.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Single(await host.ReplicatedLog("log").RecordsAsync());
        InMemoryFileSystem disk = new();
        await FailsAsync(BackupError.Invalid, "3 to 3", RestoreToAsync(disk, new() { Backup = 3, Revision = 2 }));
        Assert.Equal(2, (await RestoreToAsync(disk, new() { Revision = 2 }))[0].Backup);
    }

    [Fact]
    public async Task A_store_that_was_deleted_after_the_time_is_named()
    {
        await Source.CreateStoreAsync("gone");
        await BackUpAsync();
        await Task.Delay(5);
        HybridTimestamp time = (await Store.PutAsync("k", "")).Position.Timestamp;
        await Task.Delay(5);
        await Source.DeleteStoreAsync("gone");
        await BackUpAsync(incremental: true);
        Assert.Empty((await BackUpAsync(incremental: true)).Warnings);

        RestoredGroup restored = (await RestoreToAsync(new InMemoryFileSystem(), new() { Timestamp = time }))[0];

        Assert.Matches("Backup 1, .* not restored: gone", restored.Warnings[0]);
    }

    [Fact]
    public async Task Groups_that_were_created_after_the_time_are_left_out_and_named()
    {
        await BackUpAsync();
        await Task.Delay(5);
        HybridTimestamp time = (await Store.PutAsync("k", "good")).Position.Timestamp;
        await Task.Delay(50);
        await Store.DeleteAsync("k");
        await Source.CreateStoreAsync("tenant");
        await Source.CreateStoreAsync("events", GroupKind.ReplicatedLog);
        await Source.KeyValueStore("tenant").PutAsync("a", "b");
        await Source.ReplicatedLog("events").AppendStringAsync("late");
        await BackUpAsync(incremental: true);
        InMemoryFileSystem disk = new();

        RestoreOptions named = new() { Timestamp = time, Groups = ["tenant"] };
        await FailsAsync(BackupError.Invalid, "'tenant' cannot", RestoreToAsync(disk, named));
        IReadOnlyList<RestoredGroup> groups = await RestoreToAsync(disk, new() { Timestamp = time });

        Assert.Matches("left out: tenant", groups[0].Warnings[0]);
        ReplicaHost host = await StartAsync(disk);
        Assert.Equal("good", await host.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal(1, await host.ReplicatedLog("events").AppendStringAsync("first"));
    }

    [Fact]
    public async Task A_second_restore_finds_the_writes_that_the_first_one_dropped()
    {
        TransactionResult early = await Store.PutAsync("k", "early");
        TransactionResult wanted = await Store.PutAsync("k", "wanted");
        await BackUpAsync();
        Source = await RestoreAsync(new() { Revision = early.Revision });
        await Store.PutAsync("other", "");
        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => Store.GetStringAsync("k", ReadConsistency.Session(wanted.SessionToken)));
        Assert.Equal(StoreError.SessionLost, error.Error);
        Assert.Empty((await Source.BackupAsync(Location, new() { TakeOver = true })).Warnings);

        ReplicaHost host = await RestoreAsync(new() { Timestamp = wanted.Position.Timestamp, Groups = ["kv"] });

        Assert.Equal("wanted", await host.KeyValueStore("kv").GetStringAsync("k"));
    }
}
