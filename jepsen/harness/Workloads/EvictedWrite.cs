using Harness.Proxies;
using Replication;
using Replication.TestSupport;
using static Harness.Workloads.Keys;

namespace Harness.Workloads;

/// <summary>Loses the response to an increment, and holds its resend back until other writes have evicted its record.
/// </summary>
internal static class EvictedWrite
{
    // A group keeps 2 MiB of recent results, each of up to 512 bytes.
    private const int Floods = 10;
    private const int WritesPerFlood = 512;
    private const int ValueBytes = 450;

    private static readonly TimeSpan CallTimeout = 2 * Floods * WorkloadClient.CallTimeout;

    public static async Task<KeyValueWriteResult> RunAsync(
        WorkloadClient client, byte[] counter, CancellationToken token)
    {
        (int port, Link responses) = (FreePorts.Take(1)[0], new());
        Uri node = client.Targets.Grpc[client.Random.Next(0, client.Targets.Nodes.Count)];
        await using FaultProxy proxy = new(port, node.Port, new Link(), responses);
        using ReplicationClient victim = new(new()
        {
            Endpoints = { new UriBuilder(node) { Port = port }.Uri },
            DiscoverMembers = false,
            CallTimeout = CallTimeout,
            AttemptTimeout = CallTimeout,
        });
        RemoteKeyValueStore store = victim.KeyValueStore(client.Store.Name);

        // This opens the connection for writes, and gives the client a recent log position.
        await store.TryPutAsync(Bytes("flood"), counter, default, token);
        responses.Cut();
        Task<KeyValueWriteResult> increment = store.TryAppendAsync(counter, Bytes("+"), default, token).AsTask();
        KeyValueBatch batch = new KeyValueBatch().Put(Bytes("flood"), new byte[ValueBytes]).Get(Bytes("flood"));
        for (int flood = 0; flood < Floods; flood++)
        {
            await Task.WhenAll(Enumerable.Range(0, WritesPerFlood)
                .Select(_ => client.Store.TryWriteAsync(batch, default, token).AsTask()));
        }

        proxy.Break();
        responses.Heal();
        return await increment;
    }
}
