using System.Net;
using Grpc.Core;
using Grpc.Health.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Tests.Api;
using Replication.Hosting;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.Grpc.Tests.Health;

public class ReadinessTests
{
    [Fact]
    public async Task Readiness_follows_the_quorum_and_liveness_does_not()
    {
        ClusterMember[] members = TestCluster.OnLoopback(3);
        members[2] = members[2] with { IsWitness = true };
        await using TestCluster cluster = new(members);
        await cluster.StartNodesAsync(1);
        Assert.False(await IsServingAsync(members[0], "readiness"));
        Assert.True(await IsServingAsync(members[0], ""));

        await cluster.StartNodesAsync(2, 3);
        await Wait.UntilAsync(() => IsServingAsync(members[0], "readiness"));
        await Wait.UntilAsync(() => IsServingAsync(members[1], "readiness"));
        Assert.False(await IsServingAsync(members[2], "readiness"));

        await cluster[2].DisposeAsync();
        await cluster[3].DisposeAsync();
        await Wait.UntilAsync(async () => !await IsServingAsync(members[0], "readiness"));
        Assert.True(await IsServingAsync(members[0], "replication.v1.KeyValue"));

        await cluster.StartNodesAsync(2);
        await Wait.UntilAsync(() => IsServingAsync(members[0], "readiness"));
    }

    [Fact]
    public async Task Watch_reports_each_change_once()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync(serve: false);
        using AsyncServerStreamingCall<HealthCheckResponse> watch =
            node.Channel.Health.Watch(new HealthCheckRequest { Service = "readiness" });
        await ExpectAsync(ServingStatus.NotServing);
        node.Serve();
        await ExpectAsync(ServingStatus.Serving);
        node.Host.IsReady = false;
        await ExpectAsync(ServingStatus.NotServing);
        node.Host.IsReady = true;
        await ExpectAsync(ServingStatus.Serving);
        await node.Faulted.CancelAsync();
        await ExpectAsync(ServingStatus.NotServing);

        async Task ExpectAsync(ServingStatus status)
        {
            Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
            Assert.Equal(status, watch.ResponseStream.Current.Status);
        }
    }

    private static async Task<bool> IsServingAsync(ClusterMember node, string service)
    {
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", node.Address.Port), new NodeChannelOptions());
        HealthCheckResponse response = await channel.UnaryAsync(
            HealthMethods.Check, new() { Service = service }, new CallLimits(Wait.Patience));
        return response.Status == ServingStatus.Serving;
    }
}
