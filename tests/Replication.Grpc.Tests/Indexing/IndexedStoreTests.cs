using System.Net;
using System.Text;
using Grpc.Core;
using Replication.Errors;
using Replication.Etcd.Protocol;
using Replication.Grpc.Api;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Etcd;
using Replication.Grpc.Tests.Placement;
using Replication.Hosting;
using Replication.Primitives;
using static Replication.Grpc.Tests.Etcd.EtcdCluster;

namespace Replication.Grpc.Tests.Indexing;

/// <summary>How an indexed store looks to clients that know nothing of indexes.</summary>
[Trait("Size", "Large")]
public sealed class IndexedStoreTests
{
    private const string Ann = """{"mail":"ann"}""";

    private static readonly IndexDefinition Mail = MailOn("u/");

    [Fact]
    public async Task Etcd_writes_are_indexed_and_a_violation_is_final()
    {
        await using EtcdCluster cluster = await StartAsync();
        await cluster.Store().CreateIndexAsync(Mail);
        long revision = await cluster.PutAsync("u/1", Ann);
        PutRequest put = new() { Key = Bytes("u/2"), Value = Bytes(Ann) };
        TxnRequest txn = new() { Success = { new RequestOp { RequestPut = put } } };

        foreach (Func<Task> write in (Func<Task>[])[
            () => cluster.Kv().PutAsync(put).ResponseAsync,
            () => cluster.Kv().PutAsync(new(put) { PrevKv = true }).ResponseAsync,
            () => cluster.Kv().TxnAsync(txn).ResponseAsync])
        {
            RpcException refusal = await Assert.ThrowsAsync<RpcException>(write);
            Assert.Equal(StatusCode.AlreadyExists, refusal.StatusCode);
            Assert.Contains("'mail'", refusal.Status.Detail, StringComparison.Ordinal);
        }

        RpcException large = await Assert.ThrowsAsync<RpcException>(
            () => cluster.PutAsync("u/2", $$"""{"mail":"{{new string('a', 2000)}}"}"""));
        Assert.Equal(StatusCode.InvalidArgument, large.StatusCode);
        using StringContent body = new($$"""{"key":"{{put.Key.ToBase64()}}","value":"{{put.Value.ToBase64()}}"}""");
        using HttpResponseMessage json = await cluster.Http.PostAsync(new Uri(cluster.Address(), "v3/kv/put"), body);
        Assert.Equal(HttpStatusCode.Conflict, json.StatusCode);

        RangeResponse all = await cluster.Kv().RangeAsync(new() { Key = Bytes("\0"), RangeEnd = Bytes("\0") });
        Assert.Equal(("u/1", 1, revision), (all.Kvs.Single().Key.ToStringUtf8(), all.Count, all.Header.Revision));
        Assert.Single((await cluster.Store().ReadIndexAsync(new(Mail) { Match = ["\"ann\""] })).Items);

        // The final state of a transaction counts.
        txn.Success.Add(new RequestOp { RequestDeleteRange = new() { Key = Bytes("u/1") } });
        Assert.True((await cluster.Kv().TxnAsync(txn)).Succeeded);
        Assert.Equal("u/2", (await cluster.Store().ReadIndexAsync(new(Mail))).Items.Single().KeyAsString());
    }

    [Fact]
    public async Task Scans_watches_and_exports_show_no_entries()
    {
        await using EtcdCluster cluster = await StartAsync();
        RemoteKeyValueStore store = cluster.Nodes.Connect().KeyValueStore("kv");
        long first = await cluster.PutAsync("u/1", Ann);
        await store.CreateIndexAsync(Mail);
        await store.PutStringAsync("u/2", """{"mail":"bob"}""");
        await store.DeleteAsync("u/2");
        await cluster.PutAsync("z");
        using MemoryStream file = new();
        using CancellationTokenSource limit = new(Wait.Patience);
        using var etcd = cluster.Watches().Watch(cancellationToken: limit.Token);

        await store.ExportAsync(file);
        await etcd.RequestStream.WriteAsync(
            new() { CreateRequest = new() { Key = Bytes("\0"), RangeEnd = Bytes("\0"), StartRevision = first } });

        string[] changed = ["u/1", "u/2", "u/2", "z"];
        Assert.Equal(changed, await store.WatchAsync(new(KeyRange.All) { FromRevision = first }, limit.Token)
            .SelectMany(batch => batch.Changes).Take(4).Select(change => change.Item.KeyAsString()).ToArrayAsync());
        Assert.Equal(changed, await etcd.ResponseStream.ReadAllAsync()
            .SelectMany(batch => batch.Events).Take(4).Select(change => change.Kv.Key.ToStringUtf8()).ToArrayAsync());
        Assert.Equal(["u/1", "z"], await store.EnumerateAsync().Select(item => item.KeyAsString()).ToListAsync());
        Assert.Equal(2, await store.CountAsync(""));
        file.Position = 0;
        Assert.Equal(2, (await store.ImportAsync(file, new() { DryRun = true })).Records);
    }

    [Fact]
    public async Task An_import_stops_at_the_record_that_an_index_refuses_and_names_it()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(1);
        RemoteKeyValueStore store = cluster.Connect().KeyValueStore("kv");
        await store.CreateIndexAsync(Mail);
        using MemoryStream input = new(Encoding.UTF8.GetBytes(string.Concat(
            Enumerable.Range(1, 50).Select(i => $$"""{"id":"{{i}}","mail":"{{(i == 37 ? 5 : i)}}"}""" + "\n"))));

        KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => store.ImportAsync(input, new() { KeyField = "id", KeyPrefix = "u/" }));

        Assert.Equal((StoreError.UniqueViolation, "mail"), (error.Error, error.IndexName));
        Assert.StartsWith("Line 37, key 'u/37': ", error.Message, StringComparison.Ordinal);
        Assert.Equal(36, await store.CountAsync("u/"));
    }

    [Fact]
    public async Task The_name_of_a_partitioned_store_serves_an_index_within_one_tag_from_any_node()
    {
        await using TestCluster cluster = await TestCluster.StartOnLoopbackAsync(2);
        ReplicationClient client = cluster.Connect();
        await client.CreateStoreAsync("s", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3, Replicas = 1 });
        (RemoteKeyValueStore whole, IndexDefinition tagged) = (client.KeyValueStore("s"), MailOn("{t}/"));
        string partition = new PartitionName("s", PartitionKey.PartitionOf("{t}/1", 3), 3).ToString();
        using NodeChannel other = new(new("127.0.0.1", cluster.AddressOf(cluster.NodeWithout(partition)).Port), new());

        await other.UnaryAsync(
            IndexMethods.Create, new() { Group = "s", Index = tagged.ToApi() }, new(Wait.Patience, default));

        await whole.PutStringAsync("{t}/1", Ann);
        Assert.Equal(
            "mail",
            (await Assert.ThrowsAsync<KeyValueStoreException>(() => whole.PutStringAsync("{t}/2", Ann))).IndexName);
        Assert.Single((await whole.ReadIndexAsync(new(tagged))).Items);
        Assert.Single((await client.KeyValueStore(partition).ListIndexesAsync()).Indexes);
        await Assert.ThrowsAsync<PartitionedNameException>(() => whole.ListIndexesAsync().AsTask());
        await Assert.ThrowsAsync<PartitionedNameException>(() => whole.ReadIndexAsync(new(Mail)).AsTask());
        await Assert.ThrowsAsync<ArgumentException>(
            () => client.KeyValueStore(partition).CreateIndexAsync(Mail).AsTask());
        Assert.True(await whole.DropIndexAsync(tagged));
    }

    private static IndexDefinition MailOn(string prefix) =>
        new(prefix, "mail", [new("mail", IndexMemberType.String)], isUnique: true);
}
