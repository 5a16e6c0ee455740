using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Remote;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Calls;

/// <summary>What is on the wire when a node stops must not be left in doubt.</summary>
[Trait("Size", "Large")]
public sealed class GracefulStopTests
{
    private static readonly TimeSpan StopGrace = TimeSpan.FromSeconds(10);

    // Small writes share a stream, and large ones are calls of their own.
    [Theory]
    [InlineData(16)]
    [InlineData(65 << 10)]
    public async Task Writes_through_a_slow_proxy_commit_across_a_restart(int valueBytes)
    {
        ClusterMember[] members = TestCluster.OnLoopback(1);
        await using TestCluster cluster = new(members) { ConfigureTransport = (_, o) => o.StopGrace = StopGrace };
        await cluster.StartNodesAsync(1);
        await using TcpRelay relay = new(members[0].Address.Port) { Delay = TimeSpan.FromMilliseconds(10) };
        using ReplicationClient client = new(new ReplicationClientOptions
        {
            Endpoints = { relay.Address },
            DiscoverMembers = false,
            CallTimeout = Wait.Patience,
        });
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        using CancellationTokenSource stop = new();
        int writes = 0;
        Task writers = Task.WhenAll(Enumerable.Range(0, 8).Select(async writer =>
        {
            while (!stop.IsCancellationRequested)
            {
                KeyValueWriteResult result = await store.TryPutAsync(new[] { (byte)writer }, new byte[valueBytes]);
                Assert.Equal(WriteOutcome.Committed, result.Outcome);
                Interlocked.Increment(ref writes);
            }
        }));

        for (int round = 0; round < 3; round++)
        {
            int target = Volatile.Read(ref writes) + 16;
            await Wait.UntilAsync(() => writes >= target || writers.IsCompleted);
            await cluster[1].DisposeAsync();
            await cluster.StartNodesAsync(1);
        }

        await stop.CancelAsync();
        await writers;
    }

    [Fact]
    public async Task A_write_is_not_sent_on_a_connection_that_the_server_never_served()
    {
        using TcpListener server = new(IPAddress.Loopback, 0);
        server.Start();
        using NodeChannel channel =
            new(new DnsEndPoint("127.0.0.1", ((IPEndPoint)server.LocalEndpoint).Port), new NodeChannelOptions());
        Task call = channel.UnaryAsync(KeyValueMethods.Put, new PutRequest { Key = ByteString.CopyFrom(1) }, default);

        using (Socket accepted = await server.AcceptSocketAsync())
        {
            await accepted.ReceiveAsync(new byte[1024]);

            // Time for a client that does not wait to send its request.
            await Task.Delay(100);
        }

        Assert.True((await Assert.ThrowsAsync<CallException>(() => call)).WasNeverSent);
    }

    [Fact]
    public async Task A_peer_gets_all_small_messages_that_were_sent_before_the_stop()
    {
        const int Count = 2000;
        ClusterMember[] members = TestCluster.OnLoopback(2);
        await using TestNode receiver = await new TestNode(2, members).StartAsync();
        await using TcpRelay relay = new(members[1].Address.Port) { Delay = TimeSpan.FromMilliseconds(20) };
        await using TestNode sender = await new TestNode(
            1, [members[0], new(members[1].NodeId, relay.Address)], o => o.StopGrace = StopGrace).StartAsync();
        await sender.ConnectedTo(2);

        for (int round = 1; round <= Count; round++)
        {
            sender.Send(2, TestNode.Small(1, 2, round));
        }

        await sender.DisposeAsync();

        Assert.Equal(Count, receiver.ReceivedCount);
    }
}
