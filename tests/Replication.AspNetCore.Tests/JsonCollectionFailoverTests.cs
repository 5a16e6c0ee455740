using Microsoft.Extensions.Hosting;
using Replication.Backup;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class JsonCollectionFailoverTests : Applications
{
    [Fact]
    public async Task An_ETag_matches_only_its_data_after_a_failover()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        using ReplicationClient standby = Client(2);
        await standby.Links("orders").CreateAsync(new("dr", new([Address(1)])));
        JsonCollection<string> copied = new(Store(sites[0]).WithDurability(WriteDurability.GeoAcked("dr")), "o/");
        string surviving = (await copied.AddAsync("kept", "x")).Item!.ETag;
        await StopAsync(sites[1]);

        // The large item leaves no room in the transaction to compare its value.
        Dictionary<string, int> sizes = new() { ["small"] = 1, ["large"] = (1 << 20) - 2 };
        Dictionary<string, (string ETag, KeyValueReadResult Read)> lost = [];
        foreach ((string id, int size) in sizes)
        {
            var added = await new JsonCollection<string>(Store(sites[0]), "o/").AddAsync(id, new('a', size));
            lost[id] = (added.Item!.ETag, await ReadAsync(Store(sites[0]), id));
        }

        await StopAsync(sites[0]);
        IKeyValueStore promoted = Store(await StartSiteAsync(2)).WithSession(new StoreSession());
        await standby.Links("orders").FailoverAsync("dr");
        JsonCollection<string> orders = new(promoted, "o/");
        foreach ((string id, int size) in sizes)
        {
            await orders.AddAsync(id, "other");
            (string etag, KeyValueReadResult read) = lost[id];
            Assert.NotEqual(read.ModRevision, (await ReadAsync(promoted, id)).ModRevision);
            Assert.Equal(JsonWriteStatus.ETagMismatch, (await orders.DeleteAsync(id, etag)).Status);

            JsonCollection<string> overtaken = new(new FirstReadBeforeFailover(promoted, read), "o/");
            Assert.Equal(JsonWriteStatus.ETagMismatch, (await overtaken.ReplaceAsync(id, new('b', size), etag)).Status);
            Assert.Equal("other", (await orders.GetAsync(id))!.Value);
        }

        Assert.True((await orders.DeleteAsync("kept", surviving)).Succeeded);
    }

    [Fact]
    public async Task A_restore_keeps_only_the_ETags_of_the_versions_in_the_backup()
    {
        IHost node = await StartSiteAsync(1);
        JsonCollection<string> orders = new(Store(node), "o/");
        string kept = (await orders.AddAsync("a", "kept")).Item!.ETag;
        DirectoryBackupStorage backups = new(Path.Combine(Root.Path, "backups"));
        await Node(node).Host.BackupAsync(backups);
        string lost = (await orders.ReplaceAsync("a", "lost", kept)).Item!.ETag;
        long revision = (await ReadAsync(Store(node), "a")).ModRevision;
        await StopAsync(node);

        Guid cluster = Guid.NewGuid();
        PhysicalFileSystem disk = new(Directory.CreateDirectory(Path.Combine(Root.Path, "site2")).FullName);
        await BackupArchive.RestoreAsync(backups, disk, cluster, new(new(1), Address(2)));
        node = await StartSiteAsync(2, $"ClusterName={cluster}");
        orders = new(Store(node), "o/");

        Assert.True((await orders.ReplaceAsync("a", "other", kept)).Succeeded);
        Assert.NotEqual(revision, (await ReadAsync(Store(node), "a")).ModRevision);
        Assert.Equal(JsonWriteStatus.ETagMismatch, (await orders.DeleteAsync("a", lost)).Status);
    }

    [Fact]
    public async Task A_large_write_notices_other_data_under_the_revision_that_it_read()
    {
        IKeyValueStore store = Store(await StartSiteAsync(1));
        await store.PutJsonAsync("o/a", "recovered");
        byte[] lost = ValueFormats.Encode($"\"{new string('a', 1_000_000)}\"");
        FirstReadBeforeFailover overtaken = new(store, await ReadAsync(store, "a") with { Value = lost });

        await new JsonCollection<string>(overtaken, "o/").UpdateAsync("a", text => $"{text}!");

        Assert.Equal("recovered!", await store.GetJsonAsync<string>("o/a"));
    }

    [Fact]
    public async Task An_item_can_change_although_a_transaction_has_no_room_for_both_values()
    {
        IHost node = await StartSiteAsync(1, "Host:KeyValue:ValueBytesMax=100000 Host:KeyValue:BatchBytesMax=150000");
        using ReplicationClient client = Client(1);
        await Store(node).PutJsonAsync("o/a", new string('a', 90_000));

        await new JsonCollection<string>(Store(node), "o/").UpdateAsync("a", text => $"{text}b");
        await new JsonCollection<string>(client.KeyValueStore("orders"), "o/").UpdateAsync("a", text => $"{text}c");

        Assert.Equal("abc", (await Store(node).GetJsonAsync<string>("o/a"))![^3..]);
    }

    [Fact]
    public async Task A_watch_waits_out_the_loss_of_the_quorum()
    {
        IHost[] nodes = await FoundAsync();
        using CancellationTokenSource limit = new(2 * Patience);
        JsonCollection<int> numbers = new(Store(nodes[0]), "n/");
        await using var watch = numbers.WatchAsync(null, limit.Token)
            .Where((batch, index) => index == 0 || batch.Changes.Count > 0).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        Task<bool> next = watch.MoveNextAsync().AsTask();

        // The outage lasts until a watch that does not wait has given up.
        await using var plain = new PartitionedStore("orders", [Store(nodes[0])])
            .WatchAsync(KeyRange.All, cancellationToken: limit.Token)
            .Where((_, index) => index == 0).GetAsyncEnumerator();
        Assert.True(await plain.MoveNextAsync());
        await StopAsync(nodes[1], nodes[2]);
        await Assert.ThrowsAnyAsync<ReplicationException>(() => plain.MoveNextAsync().AsTask());
        await ReadyAsync(await StartAsync(2), nodes[0]);
        using ReplicationClient client = Client(1);
        await client.KeyValueStore("orders").PutJsonAsync("n/a", 1);

        Assert.True(await next);
        Assert.Equal("a", Assert.Single(watch.Current.Changes).Key);
    }

    [Fact]
    public async Task The_relay_does_not_fill_the_log_while_its_standby_is_down()
    {
        IHost[] sites = await Task.WhenAll(StartSiteAsync(1), StartSiteAsync(2));
        using ReplicationClient standby = Client(2);
        await standby.Links("events").CreateAsync(new("dr", new([Address(1)])));
        IReplicatedLog log = Node(sites[0]).Host.OpenLog("events");
        await log.WithDurability(WriteDurability.GeoAcked("dr")).AppendJsonAsync(0);
        await StopAsync(sites[1]);

        using ReplicationClient hasty = Client(1, TimeSpan.FromSeconds(1));
        JsonCollection<int> numbers = new(Store(sites[0]), "n/")
        {
            Outbox = hasty.ReplicatedLog("events").WithDurability(WriteDurability.GeoAcked("dr")),
        };
        await numbers.AddAsync("a", 1, [OutboxEvent.Create("added", 1)]);
        using LoggedEvents logged = new();
        using CancellationTokenSource stop = new(2 * Patience);
        Task relay = numbers.RunOutboxRelayAsync(logged, stop.Token);
        await Wait.UntilAsync(() => logged.With(3790).Length >= 2);

        Assert.InRange((await log.GetInfoAsync()).Count, 1, 2);
        Assert.Equal(1, await Store(sites[0]).CountAsync("_outbox/"));
        await StartSiteAsync(2);
        await Wait.UntilAsync(async () => await Store(sites[0]).CountAsync("_outbox/") == 0);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => relay);
    }

    private static ValueTask<KeyValueReadResult> ReadAsync(IKeyValueStore store, string id) =>
        store.GetAsync(ValueFormats.Encode($"o/{id}"));

    private async Task<IHost> StartSiteAsync(int site, string settings = "")
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1 "
            + $"Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00 {settings}");
        await node.StartAsync();
        using ReplicationClient client = Client(site);
        await client.BootstrapAsync();
        await ReadyAsync(node);
        return node;
    }

    private sealed class FirstReadBeforeFailover(IKeyValueStore store, KeyValueReadResult first)
        : DelegatingKeyValueStore(store)
    {
        private int _reads;

        public override ValueTask<KeyValueReadResult> GetAsync(
            ReadOnlyMemory<byte> key, ReadConsistency consistency, CancellationToken cancellationToken) =>
            _reads++ == 0 ? new(first) : base.GetAsync(key, consistency, cancellationToken);
    }
}
