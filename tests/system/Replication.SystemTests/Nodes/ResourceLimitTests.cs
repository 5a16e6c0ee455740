using System.Text;
using KvProcesses.Processes;

namespace Replication.SystemTests.Nodes;

/// <summary>A real node at default options runs out of heap or disk. Needs root for the mount.</summary>
public sealed class ResourceLimitTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new("replication-limits");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(4096, 768)]
    [InlineData(300, 300)]
    public async Task The_memory_limit_lowers_the_heap_limit_and_never_raises_it(long heapMiB, int expectedMiB)
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = _directory.Path,
            Nodes = 1,
            Options = ["--memory-limit-bytes", "1GiB"],
            Wrapper = ["env", $"DOTNET_GCHeapHardLimit={heapMiB << 20:x}"],
        });

        await nodes.StartAllAsync();

        // The connection limit is derived from the heap limit that the runtime reports.
        await nodes[1].Log.WaitForAsync($"memory limit of {expectedMiB} MiB");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task With_a_small_heap_a_node_stores_more_keys_than_fit_in_it_and_restarts()
    {
        await using NodeCluster nodes = await StartAsync("env", $"DOTNET_GCHeapHardLimit={192 << 20:x}");
        using ReplicationClient client = Connect(nodes);
        RemoteKeyValueStore store = client.KeyValueStore("kv");

        const int Keys = 250_000;
        static byte[] LongKey(int number) => [.. Key(number), .. new byte[1000]];
        foreach (int[] numbers in Enumerable.Range(0, Keys).Chunk(500))
        {
            KeyValueBatch puts = numbers.Aggregate(new KeyValueBatch(), (all, key) => all.Put(LongKey(key), Key(key)));
            Assert.Equal(WriteOutcome.Committed, (await store.WriteAsync(puts)).Outcome);
        }

        for (int key = 0; key < 300; key++)
        {
            Assert.Equal(WriteOutcome.Committed, (await store.PutAsync(Key(key), new byte[1 << 20])).Outcome);
        }

        await nodes.KillAllAsync();
        await nodes.StartAllAsync();
        Assert.Equal(Keys + 300, await store.CountAsync());
        Assert.Equal(Key(7), (await store.GetAsync(LongKey(7))).Value.ToArray());
        Assert.Equal(1 << 20, (await store.GetAsync(Key(0))).Value.Length);
        Assert.Equal(WriteOutcome.Committed, (await store.DeleteAsync(Key(0))).Outcome);
    }

    [Theory]
    [Trait("Size", "Full")]
    [InlineData(0, 3000)]
    [InlineData(1000, 0)]
    public async Task A_lease_whose_values_or_tombstones_exceed_the_heap_limit_is_revoked(int padding, int valueBytes)
    {
        await using NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = _directory.Path,
            Nodes = 1,
            Options = ["--memory-limit-bytes", "448MiB", "--write-timeout", "60s"],
        });
        await nodes.StartAllAsync();
        using ReplicationClient client = Connect(nodes);
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        long lease = (await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        (string suffix, string value) = (new('k', padding), new('v', valueBytes));
        foreach (int[] keys in Enumerable.Range(0, 200_000).Chunk(125))
        {
            KeyValueTransaction puts = new KeyValueTransaction()
                .Then([.. keys.Select(key => TxnOperation.Put($"{key:D6}{suffix}", value, leaseId: lease))]);
            Assert.True((await store.CommitAsync(puts)).Succeeded);
        }

        Assert.True(await store.RevokeLeaseAsync(lease));

        await nodes.KillAllAsync();
        await nodes.StartAllAsync();
        Assert.Equal(0, await store.CountAsync());
    }

    [Fact]
    public async Task A_node_that_fills_its_disk_recovers_after_deletes_alone()
    {
        (await Tool.RunAsync("mount", ["-t", "tmpfs", "-o", "size=800m", "tmpfs", _directory.Path])).AssertSuccess();
        try
        {
            await using NodeCluster nodes = await StartAsync();
            using ReplicationClient client = Connect(nodes);
            RemoteKeyValueStore store = client.KeyValueStore("kv");

            int keys = await FillAsync(store, batchKeys: 1, valueBytes: 1 << 20, RejectReason.DiskFull);

            Assert.InRange(keys, 128, 544);
            for (int key = 0; key < keys; key++)
            {
                Assert.Equal(1 << 20, (await store.GetAsync(Key(key))).Value.Length);
                Assert.Equal(WriteOutcome.Committed, (await store.DeleteAsync(Key(key))).Outcome);
            }

            await Wait.UntilAsync("space returns and a put is accepted", async () =>
                new DriveInfo(_directory.Path).AvailableFreeSpace > 350 << 20
                && (await store.TryPutAsync(Key(0), new byte[1])).Outcome == WriteOutcome.Committed);
        }
        finally
        {
            (await Tool.RunAsync("umount", ["--lazy", _directory.Path])).AssertSuccess();
        }
    }

    private static async Task<int> FillAsync(
        RemoteKeyValueStore store, int batchKeys, int valueBytes, RejectReason limit)
    {
        byte[] value = new byte[valueBytes];
        Random.Shared.NextBytes(value);
        for (int batch = 0; batch < 1000; batch++)
        {
            KeyValueWriteResult result = await store.TryWriteAsync(Enumerable.Range(batch * batchKeys, batchKeys)
                .Aggregate(new KeyValueBatch(), (puts, key) => puts.Put(Key(key), value)));
            if (result.Outcome != WriteOutcome.Committed)
            {
                Assert.Equal((WriteOutcome.Rejected, limit), (result.Outcome, result.Reason));
                return batch * batchKeys;
            }
        }

        throw new InvalidOperationException($"No write was rejected with {limit}.");
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"{number:D16}");

    private static ReplicationClient Connect(NodeCluster nodes) => new(new ReplicationClientOptions
    {
        Endpoints = { nodes.Addresses[1] },
        CallTimeout = TimeSpan.FromSeconds(30),
    });

    // The idle store holds on to the start of the shared write-ahead log.
    private async Task<NodeCluster> StartAsync(params string[] wrapper)
    {
        NodeCluster nodes = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = _directory.Path,
            Nodes = 1,
            Options = ["--stores", "kv,idle"],
            Wrapper = wrapper,
        });
        await nodes.StartAllAsync();
        return nodes;
    }
}
