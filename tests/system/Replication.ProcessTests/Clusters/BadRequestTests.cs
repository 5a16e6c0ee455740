using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

public sealed class BadRequestTests
{
    [Fact]
    public async Task Mistakes_of_a_client_are_named_and_change_nothing()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        byte[] key = ClusterCalls.Bytes("key");
        await cluster.PutAsync("key", "value");

        await AssertMistakeAsync("4096", () => cluster.Client.Store.TryPutAsync(new byte[4097], key));
        await AssertMistakeAsync("1048576", () => cluster.Client.Store.TryPutAsync(key, new byte[(1 << 20) + 1]));
        await AssertMistakeAsync("is empty", () => cluster.Client.Store.TryPutAsync(ReadOnlyMemory<byte>.Empty, key));
        await AssertMistakeAsync("is empty", async () => await ReadAsync(cluster.Client.Store, []));
        await AssertMistakeAsync("is empty", () => cluster.Client.Store.TryDeleteAsync(ReadOnlyMemory<byte>.Empty));
        await AssertMistakeAsync(
            "BatchOperationsMax is 1024", () => cluster.Client.Store.TryWriteAsync(TooManyOperations()));
        using ReplicationClient client = NewClient(cluster);
        RemoteKeyValueStore unknown = client.KeyValueStore("nobody");
        await Assert.ThrowsAsync<GroupNotFoundException>(async () => await unknown.TryPutAsync(key, key));
        await Assert.ThrowsAsync<GroupNotFoundException>(() => ReadAsync(unknown, key));

        Assert.Equal("value", await cluster.GetAsync("key"));
        Assert.Equal(
            WriteOutcome.Committed, (await cluster.Client.Store.PutAsync(new byte[4096], new byte[1 << 20])).Outcome);
        Assert.All(cluster.NodeIds, id => Assert.True(cluster.IsRunning(id)));
    }

    private static KeyValueBatch TooManyOperations()
    {
        KeyValueBatch batch = new();
        for (int i = 0; i <= 1024; i++)
        {
            batch.Put(ClusterCalls.Bytes($"key{i}"), ClusterCalls.Bytes("x"));
        }

        return batch;
    }

    private static async Task<KeyValueWriteResult> ReadAsync(RemoteKeyValueStore store, byte[] key)
    {
        await store.GetAsync(key);
        return default;
    }

    private static async Task AssertMistakeAsync(string words, Func<ValueTask<KeyValueWriteResult>> call)
    {
        ArgumentException error = await Assert.ThrowsAnyAsync<ArgumentException>(async () => await call());
        Assert.Contains(words, error.Message.Replace(",", "", StringComparison.Ordinal), StringComparison.Ordinal);
    }

    private static ReplicationClient NewClient(NodeCluster cluster)
    {
        ReplicationClientOptions options = new();
        foreach (Uri address in cluster.Addresses.Values)
        {
            options.Endpoints.Add(address);
        }

        return new ReplicationClient(options);
    }
}
