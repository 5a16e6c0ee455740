using Replication.Backup;
using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Hosting;
using Replication.Patterns.Collections;
using Replication.Tests.Log;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class OutboxRestoreTests : BackupTestBase
{
    private static readonly string[] Groups = ["kv", "log"];

    private ReplicatedLog Events => Source.ReplicatedLog("log");

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, false)]
    public async Task A_restore_to_any_point_has_exactly_the_events_of_its_writes(bool hasEarlier, bool incremental)
    {
        await PlaceAsync(Source, "early");
        await RelayAsync(Source);
        await (hasEarlier ? BackUpAsync() : Task.CompletedTask);
        List<StorePosition> points = [];
        for (int i = 0; i < 6; i++)
        {
            // Some points lie within a batch of events.
            points.Add(await PlaceAsync(Source, $"order-{i}"));
            await (i % 3 == 2 ? RelayAsync(Source) : Task.CompletedTask);
        }

        await BackUpAsync(incremental);

        foreach (int at in (int[])[1, 3, 4])
        {
            ReplicaHost host = await RestoreAsync(at == 4
                ? new() { Groups = Groups, Revision = points[at].Revision }
                : new() { Groups = Groups, Timestamp = points[at].Timestamp });
            await RelayAsync(host);
            string[] expected = ["orders/early", .. Enumerable.Range(0, at + 1).Select(i => $"orders/order-{i}")];
            Assert.Equal(expected, await EventsOfAsync(host));
        }
    }

    [Fact]
    public async Task Events_of_writes_during_a_backup_stay_only_if_their_store_was_copied_later()
    {
        await Source.CreateStoreAsync("other");
        await PlaceAsync(Source, "before");
        await RelayAsync(Source);
        await Source.BackupAsync(new StallingStorage(Location, async () =>
        {
            await PlaceAsync(Source, "gone");
            await RelayAsync(Source);
            await PlaceAsync(Source, "kept", "other");
            await RelayAsync(Source, "other");
            await Events.ConsumeAllAsync("mail");
        }));
        LogCursor lost = (await Events.ReadAsync(2).FirstAsync()).Cursor;
        InMemoryFileSystem disk = new();

        Assert.Contains("without 1 events", (await RestoreToAsync(disk))[0].Warnings[0], StringComparison.Ordinal);

        ReplicaHost host = await StartAsync(disk);
        ReplicatedLog log = host.ReplicatedLog("log");
        Assert.Equal(["orders/before", "orders/kept"], await EventsOfAsync(host));
        LogConsumerClaim claim = (await log.ClaimConsumerAsync("mail", "next", TimeSpan.FromHours(1)))!;
        Assert.Equal(2, (await log.ReadAfterAsync(claim.Cursor).SingleAsync()).Position);
        await Assert.ThrowsAsync<KeyValueStoreException>(() => log.ReadAfterAsync(lost).ToListAsync().AsTask());
        long bytes = (await log.GetInfoAsync()).SizeBytes;
        Assert.Equal(3, await log.AppendStringAsync("x"));
        await log.TrimAsync(3);
        Assert.Equal((true, 1L), (bytes > 1, (await log.GetInfoAsync()).SizeBytes));
    }

    [Fact]
    public async Task A_per_node_store_is_copied_before_a_log_whose_name_sorts_first()
    {
        await Source.CreateGroupAsync(new("events", GroupKind.ReplicatedLog) { Members = [TestCluster.Member(1)] });
        await Source.BackupAsync(Location, new() { Groups = ["events", "kv"] });

        Manifest backup = await (await BackupLocation.OpenAsync(Location, default)).ReadManifestAsync(1);

        Assert.Equal(["kv", "events"], backup.Groups.OrderBy(copy => copy.Files[0].Name).Select(c => c.State.Name));
    }

    [Fact]
    public async Task A_consumer_with_an_inbox_has_each_effect_once_after_a_restore_to_a_time()
    {
        await BackUpAsync();
        await PlaceAsync(Source, "a");
        await RelayAsync(Source);
        await CountAsync(Source, 1);
        await PlaceAsync(Source, "b");
        await RelayAsync(Source);
        HybridTimestamp time = (await Store.PutAsync("tick", "")).Position.Timestamp;
        await PlaceAsync(Source, "mistake");
        await RelayAsync(Source);
        await CountAsync(Source, 3);
        await BackUpAsync(incremental: true);

        ReplicaHost host = await RestoreAsync(new() { Timestamp = time });

        await CountAsync(host, 2);
        Assert.Equal("2", await host.KeyValueStore("kv").GetStringAsync("totals/all"));

        static async Task CountAsync(ReplicaHost host, int records)
        {
            JsonCollection<int> totals = new(host.KeyValueStore("kv"), "totals/");
            Inbox inbox = new(host.KeyValueStore("kv"), "totals");
            List<LogRecord> all = await host.ReplicatedLog("log").ReadAsync(1).ToListAsync();
            Assert.Equal(records, all.Count);
            foreach (LogRecord record in all)
            {
                await inbox.TransactAsync(record, async tx =>
                {
                    tx.Upsert(totals, "all", ((await tx.GetAsync(totals, "all"))?.Value ?? 0) + 1);
                    return tx.Commit();
                });
            }
        }
    }

    [Fact]
    public async Task Events_that_no_backup_has_need_consent()
    {
        await PlaceAsync(Source, "early");
        await RelayAsync(Source);
        await BackUpAsync();
        await PlaceAsync(Source, "trimmed");
        await RelayAsync(Source);
        HybridTimestamp time = (await Store.PutAsync("tick", "")).Position.Timestamp;

        // Within one millisecond, the log's clock can be behind the store's.
        await Task.Delay(5);
        await Events.TrimAsync(3);
        await BackUpAsync(incremental: true);
        InMemoryFileSystem disk = new();

        await FailsAsync(BackupError.Invalid, "lack their events", RestoreToAsync(disk, new() { Timestamp = time }));
        Assert.Empty(disk.List(""));

        RestoredGroup restored = (await RestoreToAsync(disk, new() { Timestamp = time, AllowMissingEvents = true }))[0];
        Assert.Contains("lack their events", Assert.Single(restored.Warnings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("kv", "'kv' sends events to 'log'")]
    [InlineData("log", "'log' has the events of 'kv'")]
    public async Task Half_of_a_pair_is_named_before_anything_is_written(string group, string expected)
    {
        await PlaceAsync(Source, "a");
        await RelayAsync(Source);
        await BackUpAsync();
        InMemoryFileSystem disk = new();
        string? warning = null;

        await RestoreToAsync(
            disk, new() { Groups = [group], Warn = all => warning = disk.List("").Count > 0 ? null : all.Single() });

        Assert.StartsWith(expected, warning, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_revision_at_any_time_is_found_without_a_restore()
    {
        Random random = new(7);
        List<StorePosition> points = [];
        for (int i = 0; i < 300; i++)
        {
            points.Add((await Store.PutAsync($"k{i % 7}", new string('v', random.Next(i % 50 == 0 ? 40_000 : 900))))
                .Position);
            await (i % 100 == 99 ? BackUpAsync(incremental: true) : Task.CompletedTask);
        }

        BackupLocation location = await BackupLocation.OpenAsync(Location, default);
        var plan = RestorePlan.Of("kv", await location.ReadChainAsync(3));

        List<long> found = await BlockingStream.RunAsync(() =>
            points.ConvertAll(at => StorePoint.Find(location, plan, new() { Timestamp = at.Timestamp }).Revision));

        Assert.Equal(points.Select(point => point.Revision), found);
    }

    private static async Task<StorePosition> PlaceAsync(ReplicaHost host, string id, string store = "kv")
    {
        await new JsonCollection<int>(host.KeyValueStore(store), "orders/") { Outbox = host.ReplicatedLog("log") }
            .AddAsync(id, 1, [OutboxEvent.Create("placed", id)]);
        return (await host.KeyValueStore(store).PutAsync("tick", "")).Position;
    }

    private static async Task RelayAsync(ReplicaHost host, string store = "kv")
    {
        using OutboxRelay relay = new(host.ReplicatedLog("log"), null);
        await relay.MoveBatchAsync(host.KeyValueStore(store), default);
    }

    private static ValueTask<string[]> EventsOfAsync(ReplicaHost host) => host.ReplicatedLog("log").ReadAsync(1)
        .Select(record => record.Headers[OutboxEvent.KeyHeader]).Distinct().ToArrayAsync();
}
