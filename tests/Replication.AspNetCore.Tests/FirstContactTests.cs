using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Replication.Hosting;

namespace Replication.AspNetCore.Tests;

[Trait("Size", "Large")]
public sealed class FirstContactTests : Applications
{
    [Fact]
    public async Task A_write_to_a_wrong_port_names_the_address()
    {
        using ReplicationClient client = Client(1, TimeSpan.FromSeconds(2));
        RemoteKeyValueStore store = client.KeyValueStore("orders");
        Task[] writes =
        [
            store.PutStringAsync("a", "b"), store.IncrementAsync("a"), store.GrantLeaseAsync(Patience).AsTask(),
            client.ReplicatedLog("events").AppendJsonAsync(1),
        ];

        foreach (Task write in writes)
        {
            var error = await Assert.ThrowsAsync<WriteFailedException>(() => write);
            Assert.Contains(Address(1).Authority, error.Message);
        }
    }

    [Fact]
    public async Task A_bootstrap_succeeds_although_a_node_is_slow_to_start()
    {
        using ManualResetEventSlim disk = new();
        IHost app = Build(
            $"ClusterName=shop NodeId=1 Members:1={Address(1)} ReconnectDelayMax=20ms",
            (services, section) => services.AddReplicationNode(section).AddKeyValueStore("orders").Services
                .AddSingleton<IRecordLogFactory>(_ =>
                {
                    disk.Wait(2 * Patience);
                    return new SegmentRecordLogFactory();
                }));
        await app.StartAsync();
        using ReplicationClient client = Client(1, TimeSpan.FromSeconds(10));

        try
        {
            Assert.True(await client.BootstrapAsync());
        }
        finally
        {
            disk.Set();
        }

        await ReadyAsync(app);
    }
}
