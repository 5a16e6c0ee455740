using System.Net;
using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class RemoteLogTests
{
    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);

    [Fact]
    public async Task A_subscription_resumes_on_another_node_and_ends_with_its_client()
    {
        await using TestCluster cluster = await StartAsync(3);
        using ReplicationClient client = Client(Patience);
        IAsyncEnumerator<LogRecord> records = client.ReplicatedLog("log").SubscribeAsync(1).GetAsyncEnumerator();
        Task<bool> next = records.MoveNextAsync().AsTask();

        // Each node stops once, so the one that serves the subscription does too.
        for (byte node = 1; node <= 3; node++)
        {
            await UntilAsync(async () => await Record.ExceptionAsync(() => Task.WhenAll(
                _members.Select(member => client.GetStatusAsync(member.Address)))) is null);
            await cluster[node].DisposeAsync();
            await Recipes.LogRecipes.AppendOnceAsync(client.ReplicatedLog("log"), [node]);
            Assert.True(await next.WaitAsync(Patience));
            Assert.Equal((node, node), (records.Current.Position, records.Current.Value.Span[0]));
            next = records.MoveNextAsync().AsTask();
            await cluster.StartNodesAsync(node);
        }

        client.Dispose();
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => next.WaitAsync(Patience));
    }

    [Fact]
    public async Task A_subscription_outlasts_an_outage_but_does_not_start_during_one()
    {
        await using TestCluster cluster = await StartAsync(1);
        await cluster[1].ReplicatedLog("log").AppendStringAsync("a");
        using ReplicationClient client = Client(TimeSpan.FromMilliseconds(500));
        IAsyncEnumerator<LogRecord> records = null!;
        await UntilAsync(async () => await Record.ExceptionAsync(
            () => (records = Subscribe().GetAsyncEnumerator()).MoveNextAsync().AsTask()) is null);

        await cluster[1].DisposeAsync();
        Task<bool> next = records.MoveNextAsync().AsTask();
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => Subscribe().FirstAsync().AsTask());
        await Task.Delay(300);
        await cluster.StartNodesAsync(1);
        ReplicatedLog log = cluster[1].ReplicatedLog("log");
        await log.AppendStringAsync("b");

        Assert.True(await next.WaitAsync(Patience));
        Assert.Equal("b", records.Current.ReadString());
        await records.DisposeAsync();

        IAsyncEnumerable<LogRecord> Subscribe() => client.ReplicatedLog("log").SubscribeAsync(1);
    }

    [Fact]
    public async Task The_stream_follows_the_log_and_ends_when_its_node_loses_the_quorum()
    {
        await using TestCluster cluster = await StartAsync(2);
        using ReplicationClient client = Client(Patience);
        using NodeChannel channel = new(new DnsEndPoint("127.0.0.1", _members[0].Address.Port), new());
        await Recipes.LogRecipes.AppendOnceAsync(client.ReplicatedLog("log"), [1]);
        using AsyncServerStreamingCall<LogReadResponse> call = channel.Log.Subscribe(new() { Group = "log", From = 1 });

        Assert.Equal(1, await NextAsync());
        await Recipes.LogRecipes.AppendOnceAsync(client.ReplicatedLog("log"), [2]);
        Assert.Equal(2, await NextAsync());
        RpcException invalid =
            await Assert.ThrowsAsync<RpcException>(() => channel.Log.ReadAsync(new() { Group = "log" }).ResponseAsync);
        Assert.Equal(StatusCode.InvalidArgument, invalid.StatusCode);
        await cluster[2].DisposeAsync();
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(NextAsync)).StatusCode);

        async Task<long> NextAsync()
        {
            Assert.True(await call.ResponseStream.MoveNext().WaitAsync(Patience));
            return Assert.Single(call.ResponseStream.Current.Records).Position;
        }
    }

    private async Task<TestCluster> StartAsync(int nodes)
    {
        TestCluster cluster = new(_members[..nodes]) { Define = host => host.ReplicatedLogs.Add("log") };
        await cluster.StartNodesAsync([.. Enumerable.Range(1, nodes)]);
        return cluster;
    }

    private ReplicationClient Client(TimeSpan timeout) =>
        new(new() { Endpoints = { _members[0].Address }, CallTimeout = timeout });
}
