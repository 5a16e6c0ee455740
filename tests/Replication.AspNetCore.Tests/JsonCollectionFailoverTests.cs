using Microsoft.Extensions.Hosting;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.AspNetCore.Tests;

public sealed class JsonCollectionFailoverTests : Applications
{
    [Fact]
    public async Task An_ETag_matches_only_its_data_although_a_failover_reuses_its_revision()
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
            Assert.Equal(read.ModRevision, (await ReadAsync(promoted, id)).ModRevision);
            Assert.Equal(JsonWriteStatus.ETagMismatch, (await orders.DeleteAsync(id, etag)).Status);

            JsonCollection<string> overtaken = new(new FirstReadBeforeFailover(promoted, read), "o/");
            Assert.Equal(JsonWriteStatus.ETagMismatch, (await overtaken.ReplaceAsync(id, new('b', size), etag)).Status);
            Assert.Equal("other", (await orders.GetAsync(id))!.Value);
        }

        Assert.True((await orders.DeleteAsync("kept", surviving)).Succeeded);
    }

    private static ValueTask<KeyValueReadResult> ReadAsync(IKeyValueStore store, string id) =>
        store.GetAsync(ValueFormats.Encode($"o/{id}"));

    private async Task<IHost> StartSiteAsync(int site)
    {
        IHost node = Build(
            $"ClusterName=site{site} NodeId=1 DataDirectory=site{site} Members:1={Address(site)} "
            + "Transport:ConnectTimeout=00:00:30 Transport:StopGrace=00:00:00.1 "
            + "Host:WriteTimeout=00:01:00 Host:ReadTimeout=00:01:00");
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
