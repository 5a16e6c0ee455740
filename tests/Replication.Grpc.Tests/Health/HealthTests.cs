using Grpc.Core;
using Grpc.Health.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Tests.Api;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.Grpc.Tests.Health;

public class HealthTests
{
    [Theory]
    [InlineData("")]
    [InlineData("replication.v1.KeyValue")]
    public async Task Check_follows_the_life_of_the_host(string service)
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync(serve: false);
        Assert.Equal(ServingStatus.NotServing, await CheckAsync(node, service));
        node.Serve();
        Assert.Equal(ServingStatus.Serving, await CheckAsync(node, service));
        await node.Faulted.CancelAsync();
        Assert.Equal(ServingStatus.NotServing, await CheckAsync(node, service));
    }

    [Fact]
    public async Task Check_of_a_stranger_is_not_found()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync();
        CallException e = await Assert.ThrowsAsync<CallException>(() => CheckAsync(node, "other.Service"));
        Assert.Equal(StatusCode.NotFound, e.StatusCode);
    }

    [Fact]
    public async Task Watch_tells_every_change_and_ends_when_the_caller_goes()
    {
        await using ServedNode node = await new ServedNode(1, TestCluster.OnLoopback(1)).StartAsync(serve: false);
        using AsyncServerStreamingCall<HealthCheckResponse> watch =
            node.Channel.Health.Watch(new HealthCheckRequest());
        Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
        Assert.Equal(ServingStatus.NotServing, watch.ResponseStream.Current.Status);
        node.Serve();
        Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
        Assert.Equal(ServingStatus.Serving, watch.ResponseStream.Current.Status);
        await node.Faulted.CancelAsync();
        Assert.True(await watch.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
        Assert.Equal(ServingStatus.NotServing, watch.ResponseStream.Current.Status);

        using AsyncServerStreamingCall<HealthCheckResponse> stranger =
            node.Channel.Health.Watch(new HealthCheckRequest { Service = "x" });
        Assert.True(await stranger.ResponseStream.MoveNext().WaitAsync(Wait.Patience));
        Assert.Equal(ServingStatus.ServiceUnknown, stranger.ResponseStream.Current.Status);
    }

    private static async Task<ServingStatus> CheckAsync(ServedNode node, string service) =>
        (await node.Channel.UnaryAsync(
            HealthMethods.Check, new HealthCheckRequest { Service = service },
                new CallLimits(TimeSpan.FromSeconds(30)))).Status;
}
