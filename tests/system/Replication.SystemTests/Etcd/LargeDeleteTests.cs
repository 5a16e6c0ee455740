using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;
using KvProcesses.Clients;
using KvProcesses.Processes;

namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
[Trait("Size", "Full")]
public sealed class LargeDeleteTests(ITestOutputHelper output)
{
    private const int Keys = 1_000_000;

    [Fact]
    public async Task A_node_with_a_heap_of_192_MiB_deletes_a_million_keys_in_one_revision()
    {
        using TemporaryDirectory folder = new("replication-large-delete");
        string address = $"127.0.0.1:{FreePorts.Take(1)[0]}";
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
        {
            Directory = folder.Path,
            Nodes = 1,
            Assembly = ToolProgram.Location,
            Wrapper = ["env", "DOTNET_GCHeapHardLimit=C000000"],
            Options = ["--etcd", address, "--write-timeout", "2min", "--read-timeout", "2min"],
        });
        await StartAsync();
        long revision = await FillAsync(nodes.Addresses[1]);
        (ByteString from, ByteString to) = (ByteString.CopyFromUtf8("/events/"), ByteString.CopyFromUtf8("/events0"));
        JsonNode refused = await SendAsync(new DeleteRangeRequest { Key = from, RangeEnd = to, PrevKv = true });
        Assert.Matches("prev_kv", $"{refused["message"]}");

        Stopwatch elapsed = Stopwatch.StartNew();
        JsonNode deleted = await SendAsync(new DeleteRangeRequest { Key = from, RangeEnd = to });
        output.WriteLine($"After {elapsed.Elapsed.TotalSeconds:F1} s: {deleted}");

        Assert.Equal($"{Keys} {revision + 1}", $"{deleted["deleted"]} {deleted["header"]?["revision"]}");
        await nodes.KillAsync([1]);
        await StartAsync();
        JsonNode left = await SendAsync(new RangeRequest { Key = from, RangeEnd = ByteString.CopyFrom(0), Limit = 1 });
        Assert.Equal($"1 {revision + 2}", $"{left["count"]} {left["header"]?["revision"]}");

        async Task StartAsync()
        {
            await nodes.StartAllAsync();
            await EtcdCluster.HealthyAsync($"http://{address}");
        }

        async Task<JsonNode> SendAsync(IMessage request)
        {
            using RawClient etcd = new($"http://{address}");
            return await etcd.SendAsync(useJson: false, request).SingleAsync();
        }
    }

    // The keys alone, at 128 bytes each, leave no room to hold their tombstones in memory.
    private static async Task<long> FillAsync(Uri node)
    {
        using ReplicationClient client = new(new() { Endpoints = { node }, CallTimeout = Wait.Patience });
        RemoteKeyValueStore store = client.KeyValueStore(ClusterClient.Group);
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(1000))
        {
            KeyValueBatch batch = new();
            Array.ForEach(keys, key => batch.Put(Encoding.ASCII.GetBytes($"/events/{key:D120}"), new byte[10]));
            (await store.WriteAsync(batch)).EnsureCommitted();
        }

        return (await store.PutAsync("/kept"u8.ToArray(), new byte[1])).EnsureCommitted().Position.Revision;
    }
}
