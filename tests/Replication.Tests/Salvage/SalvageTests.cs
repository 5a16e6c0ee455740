using Replication.Hosting;
using Replication.Salvage;
using Replication.Sessions;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;
using Replication.Testing.Simulation;
using Replication.Tests.Encrypting;
using static Replication.TestSupport.TestCluster;
using static Replication.Tests.Salvage.SalvageNode;

namespace Replication.Tests.Salvage;

[Trait("Size", "Large")]
public sealed class SalvageTests
{
    private static readonly string Large = "LARGE" + new Random(1).GetHexString(40_000);

    [Fact]
    public async Task Damage_in_a_deleted_value_loses_nothing_and_the_node_is_a_new_member()
    {
        await using SalvageNode node = await FillAsync();
        await node.Orders.DeleteAsync(Bytes("large"));
        Dictionary<string, string> keys = await node.ReadKeysAsync();
        int epoch = (await node.Orders.GetAsync(Bytes("k000"))).Position.Epoch;
        await node.CrashAsync();
        IdentityContent old = IdentityFile.Read(node.Disk);
        node.Rot(FolderOf(Store), "LARGE");

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal(Store, Assert.Single(report.Groups, group => group.IsRebuilt).Name);
        Assert.Empty(report.Groups.SelectMany(group => group.Losses));
        Assert.NotEqual(old.Identity.DirectoryId, report.Identity.DirectoryId);
        Assert.True(IdentityFile.Read(node.Disk).Incarnation > old.Incarnation);
        await node.StartAsync();
        Assert.Equal(keys, await node.ReadKeysAsync());
        Assert.True((await node.Orders.PutAsync(Bytes("k"), Bytes("v"))).Position.Epoch > epoch);
    }

    [Fact]
    public async Task A_lost_value_costs_one_key_and_invalidates_old_positions()
    {
        await using SalvageNode node = await FillAsync();
        StorePosition before = (await node.Orders.PutAsync(Bytes("recent"), Bytes("v"))).Position;
        await node.CrashAsync();
        node.Rot(FolderOf(Store), "LARGE");

        Loss loss = Assert.Single((await node.SalvageAsync()).Groups.SelectMany(group => group.Losses));

        Assert.Equal((LossKind.Missing, "large"), (loss.Kind, Text(loss.Keys!.Value.From)));
        await node.StartAsync();
        Dictionary<string, string> keys = await node.ReadKeysAsync();
        Assert.Equal((201, "v", false), (keys.Count, keys["recent"], keys.ContainsKey("large")));
        Assert.Equal(StoreError.SessionLost, node.Orders.Replica.Head!.Check(before));
    }

    [Theory]
    [InlineData("header", 0)]
    [InlineData("root", 0)]
    [InlineData("index", 0)]
    [InlineData("data", 1)]
    public async Task Only_a_damaged_data_block_loses_rows(string part, int losses)
    {
        await using SalvageNode node = await FillAsync();
        await node.StopAsync();
        Table table = node.ManifestOf(Store).Trees[0].Tables.First();
        int root = table.Info.Root.Offset;
        node.Flip(table.Path, part switch { "header" => 0, "root" => root, "index" => root - 1, _ => 20 });

        SalvageReport report = await node.SalvageAsync();

        await node.StartAsync();
        Assert.Equal(losses, report.Groups.Sum(group => group.Losses.Count));
        Assert.InRange(201 - (await node.ReadKeysAsync()).Count, losses, 6 * losses);
    }

    [Fact]
    public async Task Damaged_padding_stops_a_start_that_names_salvage_and_loses_nothing()
    {
        await using SalvageNode node = await FillAsync();
        await node.Orders.PutAsync("first", "BEFORE");
        await node.Orders.PutAsync("second", "after");
        await node.StopAsync();
        node.Flip("wal/log.0", Marker.TryRead(node.Disk, "wal/log.0").AsSpan().IndexOf("BEFORE"u8) | 4095);

        Assert.Matches("salvage", (await Assert.ThrowsAsync<StorageCorruptedException>(node.StartAsync)).Message);
        Assert.Empty((await node.SalvageAsync()).Groups.SelectMany(group => group.Losses));
    }

    [Fact]
    public async Task A_lost_entry_spares_later_writes_and_other_groups()
    {
        await using SalvageNode node = await FillAsync();
        await node.Orders.PutAsync("first", "ROTTEN");
        await node.Orders.PutAsync("second", "kept");
        await node.CrashAsync();
        node.Rot("wal", "ROTTEN");

        GroupReport lossy = Assert.Single((await node.SalvageAsync()).Groups, group => group.Losses.Count > 0);

        Assert.Equal((Store, new Loss(LossKind.Writes)), (lossy.Name, Assert.Single(lossy.Losses)));
        Assert.Matches("lacks 1 of its log entries, written after 2.* and before 2", Assert.Single(lossy.Warnings));
        await node.StartAsync();
        Assert.Null(await node.Orders.GetStringAsync("first"));
        Assert.Equal("kept", await node.Orders.GetStringAsync("second"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_resent_write_is_salvaged_once(bool isFirstAttemptLost)
    {
        await using SalvageNode node = await FillAsync();
        await UntilAsync(() => !node.Orders.Replica.Group.WriteBasis.IsNone);
        WriteStamp first = new(1, 1, node.Orders.Replica.Group.WriteBasis);
        await node.Orders.AppendAsync(Bytes("n"), Bytes("ONCE"), new RequestId { Stamp = first });
        await node.Orders.PutAsync("other", "ROTTEN");
        RequestId resent = new() { Stamp = first with { IsResent = true } };
        await node.Orders.AppendAsync(Bytes("n"), Bytes("ONCE"), resent);
        await node.Orders.AppendAsync(Bytes("n"), Bytes("ONCE"), resent);
        await node.CrashAsync();
        node.Rot("wal", isFirstAttemptLost ? "ONCE" : "ROTTEN");

        Assert.Contains((await node.SalvageAsync()).Groups, group => group is { Name: Store, IsRebuilt: true });

        // The records are gone, so only the new history keeps a further attempt from executing.
        await node.StartAsync();
        await node.Orders.TryAppendAsync(Bytes("n"), Bytes("ONCE"), resent);
        Assert.Equal("ONCE", await node.Orders.GetStringAsync("n"));
    }

    [Fact]
    public async Task Writes_with_a_session_token_outlive_a_lost_revision()
    {
        await using SalvageNode node = await FillAsync();
        await node.Orders.Etcd.EnableAsync(default);
        TransactionResult last = await PutAsync("first", "ROTTEN", null);
        last = await PutAsync("second", "kept", last.SessionToken);
        await node.CrashAsync();
        node.Rot("wal", "ROTTEN");

        await node.SalvageAsync();

        await node.StartAsync();
        Assert.Equal("kept", await node.Orders.GetStringAsync("second"));
        Assert.InRange((await PutAsync("k", "v", null)).Revision - last.Revision, 1L << 35, long.MaxValue);

        ValueTask<TransactionResult> PutAsync(string key, string value, SessionToken? token) =>
            node.Orders.TryCommitAsync(
                new KeyValueTransaction().Then(TxnOperation.Put(key, value)), new() { Session = token });
    }

    [Fact]
    public async Task Chained_batches_keep_their_order_after_a_lost_entry()
    {
        await using SalvageNode node = await FillAsync();
        ReplicatedLog log = node.Host.ReplicatedLog(Audit);
        await UntilAsync(() => !log.WriteBasis.IsNone);
        long session = (await log.OpenSessionAsync(TimeSpan.FromHours(1))).Id;
        (string, long)[] appends = [("ROTTEN", 1), ("b", 2), ("d", 4), ("c", 3), ("d", 4)];
        foreach ((string value, long sequence) in appends)
        {
            await log.TryAppendBatchAsync([new(Bytes(value))], new() { IsChained = true }, new(session, sequence, 1));
        }

        await node.CrashAsync();
        node.Rot("wal", "ROTTEN");

        await node.SalvageAsync();

        await node.StartAsync();
        log = node.Host.ReplicatedLog(Audit);
        Assert.Equal(["b", "c", "d"], (await log.ReadAsync(4).ToListAsync()).Select(record => Text(record.Value)));
    }

    [Fact]
    public async Task Conditions_trims_and_consumers_skip_no_record_after_a_lost_entry()
    {
        await using SalvageNode node = await FillAsync();
        ReplicatedLog log = node.Host.ReplicatedLog(Audit);
        InMemoryFileSystem before = node.Disk.CrashClone();
        (string, long)[] appends = [("ROTTEN", 4), ("five", 5), ("rival", 5), ("probe", long.MaxValue), ("six", 6)];
        LogConsumerClaim claim = Assert.IsType<LogConsumerClaim>(await log.ClaimConsumerAsync("c", "i", Patience));
        foreach ((string value, long position) in appends)
        {
            await log.AppendBatchAsync([new(Bytes(value))], new() { ExpectedPosition = position });
        }

        await log.CommitConsumerAsync(claim, (await log.ReadAsync(4).FirstAsync()).Cursor);
        await log.TrimAsync(5);
        await node.CrashAsync();

        // The trim may have caused a checkpoint, which would make the lost entry unnecessary.
        foreach (string path in Marker.Paths(before, FolderOf(Audit)))
        {
            AtomicFile.Replace(node.Disk, path, Marker.TryRead(before, path));
        }

        node.Rot("wal", "ROTTEN");

        await node.SalvageAsync();

        await node.StartAsync();
        log = node.Host.ReplicatedLog(Audit);
        claim = Assert.IsType<LogConsumerClaim>(await log.ClaimConsumerAsync("c", "other", Patience));
        Assert.Equal(4, (await log.GetInfoAsync()).FirstPosition);
        Assert.Equal(["five", "six"], (await log.ReadAsync(4).ToListAsync()).Select(record => Text(record.Value)));
        Assert.Equal("five", Text((await log.ReadAfterAsync(claim.Cursor).FirstAsync()).Value));
    }

    [Fact]
    public async Task Replicas_without_tables_keep_their_recent_writes_and_regain_their_format()
    {
        await using SalvageNode node = await FillAsync();
        ReplicatedLog log = node.Host.ReplicatedLog(Audit);
        await log.AppendAsync(Bytes("plain"));
        long history = (await log.GetInfoAsync()).HistoryId;
        await log.AppendBatchAsync([new(Bytes("produced"))], new() { ExpectedHistoryId = history });
        await node.CrashAsync();
        node.Disk.DeleteDirectory(FolderOf(Audit));
        AtomicFile.Write(node.Disk, $"{FolderOf(Store)}/manifest", DropMark.Version, new byte[16]);

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal([Audit, Store], report.Groups.Where(g => g.Losses.Count > 0).Select(g => g.Name));
        Assert.Matches("had deleted its tables", Assert.Single(report.Warnings));
        await node.StartAsync();
        Assert.Equal("again", Assert.Single(await node.ReadKeysAsync()).Value);
        Assert.Equal("produced", Text((await node.Host.ReplicatedLog(Audit).ReadAsync(2).SingleAsync()).Value));
        await UntilAsync(() => node.Orders.Replica.Head!.IsRecorded);
    }

    [Theory]
    [InlineData(FileOperation.Open)]
    [InlineData(FileOperation.Read)]
    public async Task An_unreadable_file_does_not_end_the_salvage(FileOperation operation)
    {
        await using SalvageNode node = await FillAsync();
        await node.StopAsync();
        InMemoryFileSystem original = node.Disk;
        foreach (string path in Marker.Paths(original, FolderOf(Audit)).Concat(["wal/state", "kinds"]))
        {
            FaultyFileSystem failing = new(original);
            for (int i = 0; i < 100; i++)
            {
                failing.FailOn(call => call.Operation == operation && call.Path == path, 0, DiskError.InputOutput);
            }

            Assert.NotEmpty((await new DirectorySalvage(failing, node.Disk = new()).RunAsync(default)).Warnings);
            await node.StartAsync();
            Assert.Equal(201, (await node.ReadKeysAsync()).Count);
            await node.StopAsync();
        }
    }

    [Fact]
    public async Task Damage_in_the_last_flush_is_not_silent()
    {
        await using SalvageNode node = await FillAsync();
        await node.Orders.PutAsync("last", "ROTTEN");
        await node.CrashAsync();
        node.Rot("wal", "ROTTEN");

        Assert.NotEmpty((await node.SalvageAsync()).Warnings);
    }

    [Fact]
    public async Task A_log_keeps_its_positions_around_a_lost_record()
    {
        await using SalvageNode node = await FillAsync();
        await node.StopAsync();
        node.Rot(FolderOf(Audit), "LARGE");

        Loss loss = Assert.Single((await node.SalvageAsync()).Groups.SelectMany(group => group.Losses));

        Assert.Equal((2, 2), loss.Positions);
        await node.StartAsync();
        List<LogRecord> records = await node.Host.ReplicatedLog(Audit).ReadAsync(1).ToListAsync();
        Assert.Equal(["one", "null", "three"], records.Select(record => Text(record.Value)));
        Assert.Equal("true", records[1].Headers["replication-lost"]);
    }

    [Fact]
    public async Task Created_stores_outlive_the_whole_write_ahead_log()
    {
        await using SalvageNode node = await FillAsync();
        await node.Host.CreateStoreAsync("tenant");
        await node.Host.KeyValueStore("tenant").PutAsync("k", "v");
        await node.CheckpointAsync("tenant");
        await node.StopAsync();
        node.Disk.DeleteDirectory("wal");

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal([Audit, Store, "tenant"], report.Groups.Where(g => g.Losses.Count > 0).Select(g => g.Name));
        await node.StartAsync();
        Assert.Equal("v", await node.Host.KeyValueStore("tenant").GetStringAsync("k"));
        await node.Host.CreateStoreAsync("another");
        Assert.Contains(await node.Host.ListStoresAsync(), store => store.Name == "tenant");
    }

    [Fact]
    public async Task An_encrypted_directory_needs_its_key_and_no_plain_text_is_written()
    {
        TestKeys keys = new();
        await using SalvageNode node = await FillAsync(keys);
        await node.Orders.PutAsync(Marker.Text, Marker.Text);
        await node.Host.ReplicatedLog(Audit).AppendAsync(Bytes(Marker.Text));
        await node.CrashAsync();
        node.Flip(Marker.Paths(node.Disk, FolderOf(Store)).First(), 100);
        InMemoryFileSystem target = new();
        System.Collections.Concurrent.ConcurrentDictionary<string, bool> written = [];

        await Assert.ThrowsAsync<EncryptionKeyException>(
            () => new DirectorySalvage(node.Disk, target).RunAsync(default));
        await new DirectorySalvage(node.Disk, new Marker.Watch(target, written)) { Keys = keys }.RunAsync(default);

        Assert.DoesNotContain(true, written.Values);
        node.Disk = target;
        await node.StartAsync();
        Assert.Equal(Marker.Text, await node.Orders.GetStringAsync(Marker.Text));
    }

    [Fact]
    public async Task A_running_node_and_a_used_target_are_refused()
    {
        await using SalvageNode node = await FillAsync();
        await RefusedAsync(node.Disk, new(), "locked");
        await node.StopAsync();
        await RefusedAsync(node.Disk, node.Disk.CrashClone(), "not empty");
        await RefusedAsync(new(), node.Disk, "Check the path");
        node.Disk.Delete(IdentityFile.Name);
        await RefusedAsync(node.Disk, new(), "--cluster-id");

        static async Task RefusedAsync(InMemoryFileSystem source, InMemoryFileSystem target, string reason) =>
            Assert.Matches(reason, (await Assert.ThrowsAsync<DataDirectoryException>(
                () => new DirectorySalvage(source, target).RunAsync(default))).Message);
    }

    [Theory]
    [InlineData(".table")]
    [InlineData("manifest")]
    public async Task One_damaged_group_does_not_block_a_quorum_recovery(string ending)
    {
        await using SalvageNode node = await FillAsync();
        await node.StopAsync();
        node.Disk.Delete(
            Marker.Paths(node.Disk, FolderOf(Audit)).First(path => path.EndsWith(ending, StringComparison.Ordinal)));

        QuorumRecovery recovery = QuorumRecovery.Execute(node.Disk, ClusterId, "test", Store, Audit);

        Assert.Matches("DAMAGED: group audit", recovery.Describe());
        await node.StartAsync();
        Assert.Equal(201, (await node.ReadKeysAsync()).Count);
        await UntilAsync(() => node.Host.Status(Audit).Damage is not null);
    }

    // Leaves a running node whose data is only in tables.
    private static async Task<SalvageNode> FillAsync(IKeyWrapper? keys = null)
    {
        SalvageNode node = new(keys);
        await node.StartAsync();
        await node.Orders.PutAsync("large", Large);
        await Task.WhenAll(
            Enumerable.Range(0, 200).Select(i => node.Orders.PutAsync($"k{i:000}", $"value {i}")));
        foreach (string record in new[] { "one", Large, "three" })
        {
            await node.Host.ReplicatedLog(Audit).AppendAsync(Bytes(record));
        }

        await node.CheckpointAsync(Store);
        await node.CheckpointAsync(Audit);
        await node.StopAsync();
        await node.SalvageAsync();
        await node.StartAsync();
        await node.Orders.PutAsync("k000", "again");
        return node;
    }
}
