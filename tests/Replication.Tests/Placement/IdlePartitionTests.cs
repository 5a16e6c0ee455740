using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Raft;
using static Replication.Tests.Catalog.CatalogCluster;

namespace Replication.Tests.Placement;

public sealed class IdlePartitionTests
{
    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(0, 32, 0)]
    [InlineData(0, 1024, 1600)]
    [InlineData(50, 1024, 50)]
    [InlineData(30_000, 0, 30_000)]
    public void The_idle_interval_grows_with_the_partitions_unless_it_is_set(int setMs, int partitions, int expectedMs)
    {
        ReplicaHostOptions options = new() { IdleHeartbeatInterval = TimeSpan.FromMilliseconds(setMs) };

        Assert.Equal(expectedMs, options.IdleHeartbeatIntervalOf(partitions).TotalMilliseconds);
    }

    [Fact]
    public async Task Idle_partitions_of_a_large_store_send_fewer_heartbeats()
    {
        ConcurrentDictionary<GroupId, TimeSpan> pauses = [];
        await using TestCluster cluster =
            await PlacedCluster.StartAsync(2, wrap: transport => new FilteredPeers(transport)
            {
                Drops = (_, message) =>
                {
                    if (message is RaftPeerMessage { Message: Heartbeat { Pause.Ticks: > 0 } heartbeat })
                    {
                        pauses[message.Group] = heartbeat.Pause;
                    }

                    return false;
                },
            });

        await cluster.CreatePlacedAsync("a", replicas: 2, partitions: 33);

        GroupId first = cluster.Node(1).FindGroup("a#0/33")!.Id;
        await UntilAsync(() => pauses.ContainsKey(first));
        Assert.Equal(50, pauses[first].TotalMilliseconds);
    }
}
