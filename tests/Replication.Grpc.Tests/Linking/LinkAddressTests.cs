using Replication.Geo;
using Replication.Grpc.Tests.Remote;
using Replication.Grpc.Tests.Scaling;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Linking;

[Trait("Size", "Large")]
public sealed class LinkAddressTests
{
    private const string Store = "kv";

    private readonly ClusterMember[] _east = TestCluster.OnLoopback(2);
    private readonly ClusterMember[] _west = TestCluster.OnLoopback(2);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_link_outlives_every_node_that_it_was_created_with(bool isActiveActive)
    {
        await using TestCluster east = await StartAsync(_east, founders: 1);
        await using TestCluster west = await StartAsync(_west, founders: 1);
        ClusterAddress source = new([_east[0].Address]);
        await Site.RetryAsync(() => isActiveActive
            ? west[1].Links(Store).CreateActiveActiveAsync(new("dr", source, [new("", MergeType.Register)]))
            : west[1].Links(Store).CreateAsync(new LinkDefinition("dr", source)));

        // West misses the whole change, and remembers only its stored endpoints.
        await west[1].DisposeAsync();
        await ReplaceAsync(east, _east);
        await west.StartNodesAsync(1);
        await UntilListedAsync(west, 1, _east[1]);
        await ReplaceAsync(west, _west);
        await UntilListedAsync(east, 2, _west[1]);
        await east[2].DisposeAsync();
        await west[2].DisposeAsync();
        await east.StartNodesAsync(2);
        await west.StartNodesAsync(2);

        await AssertCopiesAsync(east, west, "there");
        if (!isActiveActive)
        {
            await Site.RetryAsync(() => west[2].Links(Store).SwitchoverAsync("dr"));
        }

        await AssertCopiesAsync(west, east, "back");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_link_learns_the_other_nodes_unless_it_uses_a_proxy(bool usesProxy)
    {
        await using TestCluster east = await StartAsync(_east, founders: 2);
        await using TestCluster west = await StartAsync(_west, founders: 1);
        await using TcpRelay proxy = new(_east[0].Address.Port);
        LinkDefinition link = new("dr", new([usesProxy ? proxy.Address : _east[0].Address]));

        await Site.RetryAsync(() => west[1].Links(Store).CreateAsync(link));
        await Site.RetryAsync(() => west[1].Links(Store).CreateAsync(link));

        Uri[] expected = usesProxy ? [proxy.Address] : [_east[0].Address, _east[1].Address];
        Assert.Equal(expected, (await west[1].Links(Store).GetStatusAsync()).Links[0].Peer.Endpoints);
    }

    [Fact]
    public async Task A_former_primary_learns_which_nodes_left_just_before_the_switchover()
    {
        await using TestCluster east = await StartAsync(_east, founders: 1);
        await using TestCluster west = await StartAsync(_west, founders: 1);
        LinkDefinition link = new("dr", new([_east[0].Address]));
        await Site.RetryAsync(() => west[1].Links(Store).CreateAsync(link));
        await UntilAsync(async () => !(await west[1].Links(Store).GetStatusAsync()).IsSeeding);
        await ReplaceAsync(west, _west);

        await Site.RetryAsync(() => west[2].Links(Store).SwitchoverAsync("dr"));

        await UntilListedAsync(east, 1, _west[1]);
    }

    private static async Task<TestCluster> StartAsync(ClusterMember[] members, int founders)
    {
        TestCluster cluster = new(members) { Id = Guid.NewGuid(), Founders = founders };
        await cluster.StartNodesAsync([.. Enumerable.Range(1, founders)]);
        await UntilAsync(cluster.Transports[founders].Services.IsReadyAsync);
        return cluster;
    }

    private static async Task ReplaceAsync(TestCluster cluster, ClusterMember[] members)
    {
        await cluster.StartNodesAsync(2);
        await Growth.RepeatAsync(() => cluster[1].Cluster.AddNodeAsync(members[1]));
        await Growth.RepeatAsync(() => cluster[2].Cluster.RemoveNodeAsync(new(1)));
        await cluster[1].DisposeAsync();
    }

    private static Task UntilListedAsync(TestCluster cluster, int node, ClusterMember peer) => UntilAsync(
        async () => (await cluster[node].Links(Store).GetStatusAsync()).Links is [{ Peer.Endpoints: [var only] }]
            && only == peer.Address);

    private static async Task AssertCopiesAsync(TestCluster from, TestCluster to, string key)
    {
        await from[2].KeyValueStore(Store).PutAsync(key, key);
        await UntilAsync(async () => !(await to[2].Links(Store).GetStatusAsync()).IsSeeding
            && await to[2].KeyValueStore(Store).GetStringAsync(key, ReadConsistency.Eventual) == key);
    }
}
