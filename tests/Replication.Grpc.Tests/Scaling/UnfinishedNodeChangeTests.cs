using Replication.Hosting;
using static Replication.Grpc.Tests.Scaling.Growth;

namespace Replication.Grpc.Tests.Scaling;

/// <summary>Node changes that meet an obstacle. Node 1 is the store's only voter, so it always leads.</summary>
[Trait("Size", "Large")]
public sealed class UnfinishedNodeChangeTests
{
    private const string Store = "kv";

    private readonly ClusterMember[] _members = TestCluster.OnLoopback(3);

    [Fact]
    public async Task A_canceled_addition_leaves_no_learner()
    {
        await using TestCluster cluster = new(_members)
        {
            Founders = 1,
            Define = node => (node.Options.ReadTimeout, node.Options.WriteTimeout) = (Patience, Patience),
        };
        await cluster.StartNodesAsync(1, 2);
        using CancellationTokenSource interrupt = new();
        Task adding = cluster[1].Cluster.AddNodeAsync(_members[2] with { NodeId = new(7) }, interrupt.Token);
        await UntilAsync(async () => adding.IsCompleted || MembersOf(cluster) == "(1 7:Learner)"
            || (await cluster[1].Cluster.ListNodesAsync()).Count == 2);

        await interrupt.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => adding);
        Assert.Equal("(1)", MembersOf(cluster));
        Assert.Single(await cluster[1].Cluster.ListNodesAsync());
    }

    [Fact]
    public async Task A_learner_that_cannot_catch_up_in_a_per_node_group_is_named_and_can_be_removed()
    {
        SkippingClock clock = new();
        await using TestCluster cluster =
            new(_members) { Founders = 1, TimeOf = _ => clock, Define = node => node.KeyValueStores.Clear() };
        await cluster.StartNodesAsync(1, 2, 3);
        await cluster[1].CreateGroupAsync(new(Store, GroupKind.KeyValueStore));
        await cluster[2].CreateGroupAsync(new(Store, GroupKind.KeyValueStore));
        await RepeatAsync(() => cluster[1].Cluster.AddNodeAsync(_members[1]));

        // With three nodes, both learners are to vote, but node 3 lacks the group.
        Task refused = RefusedAsync(
            ClusterError.Refused, "3 is to vote in 'kv'", () => cluster[1].Cluster.AddNodeAsync(_members[2]));
        await UntilAsync(() => MembersOf(cluster).Contains('3', StringComparison.Ordinal));
        while (!await EndsWithinAsync(refused, 1_000))
        {
            clock.Skip(TimeSpan.FromMinutes(3));
        }

        await refused;
        await RepeatAsync(() => cluster[1].Cluster.RemoveNodeAsync(new(3)));
        Assert.Equal("(1 2:Learner)", MembersOf(cluster));
    }

    [Fact]
    public async Task With_the_record_a_learner_that_cannot_catch_up_stays_until_it_is_removed()
    {
        (SkippingClock clock, int started) = (new(), 0);
        await using TestCluster cluster = new(_members)
        {
            Founders = 1,
            TimeOf = node => node == 1 ? clock : TimeProvider.System,

            // Node 3 follows the catalog, but never responds in the store.
            WrapTransport = transport => ++started < 3
                ? transport
                : new Doctor.DamageFindingTests.Filter(transport, sent => sent.Group != GroupId.FromName(Store)),
        };
        await cluster.StartNodesAsync(1, 2, 3);
        await UntilAsync(() => cluster[1].Placement.View.Placement.HasRecord);
        await RepeatAsync(() => cluster[1].Cluster.AddNodeAsync(_members[1]));

        // An attempt that ends names the obstacle, and may be repeated.
        await UntilAsync(async () => cluster.Transports[3].IsConnectedTo(new(1))
            && (await Assert.ThrowsAsync<QuorumUnavailableException>(() => cluster[1].ClusterCalls.AddAsync(
                _members[2], (_, _) => Task.CompletedTask, TimeSpan.FromSeconds(1), default)))
            .Message.Contains("'kv': The replica on node 3 does not respond", StringComparison.Ordinal));
        Assert.Equal("(1 2:Learner 3:Learner)", MembersOf(cluster));

        Task blocked = RefusedAsync(ClusterError.Blocked, "'kv': ", () => cluster[1].Cluster.AddNodeAsync(_members[2]));
        while (!await EndsWithinAsync(blocked, 1000))
        {
            clock.Skip(TimeSpan.FromSeconds(20));
        }

        await blocked;
        await RepeatAsync(() => cluster[1].Cluster.RemoveNodeAsync(new(3)));
        Assert.DoesNotContain('3', MembersOf(cluster));
    }

    [Fact]
    public async Task A_node_that_has_not_joined_does_not_report_a_store_as_unknown()
    {
        await using TestCluster cluster = new(_members) { Founders = 1 };
        await cluster.StartNodesAsync(2);
        using ReplicationClient client =
            new(new() { Endpoints = { _members[1].Address }, CallTimeout = TimeSpan.FromSeconds(2) });

        await Assert.ThrowsAsync<QuorumUnavailableException>(
            async () => await client.KeyValueStore("orders#1/4").GetStringAsync("key"));
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => cluster[2].OpenPartitionedStoreAsync("orders"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Unreachable_learners_can_be_listed_and_removed_before_the_record(int learners)
    {
        await using TestCluster cluster =
            new(_members) { Founders = 1, Define = node => node.Options.RefusesRecord = true };
        await cluster.StartNodesAsync(1);
        ClusterMember[] absent = _members[1..(1 + learners)];
        await RepeatAsync(() => cluster[1].ChangeMembershipAsync(Store, new() { Learners = absent }));
        using ReplicationClient client = new(new() { Endpoints = { _members[0].Address }, CallTimeout = Patience });

        foreach (Hosting.ClusterAdmin admin in new[] { cluster[1].Cluster, client.Cluster })
        {
            Assert.Equal(1 + learners, (await admin.ListNodesAsync()).Count);
            Assert.True((await admin.GetPlacementAsync()).IsCurrent);
        }

        Assert.Equal(Store, Assert.Single(await client.ListStoresAsync()).Name);
        await RepeatAsync(() => cluster[1].ChangeMembershipAsync(Store, new() { Removed = [new(2)] }));
        Assert.DoesNotContain('2', MembersOf(cluster));
        Assert.Null(cluster[1].CatalogGroup);
    }

    [Fact]
    public async Task Without_a_majority_of_voters_a_cluster_without_the_record_lists_the_nodes_that_it_knows()
    {
        await using TestCluster cluster = new(_members) { Define = node => node.Options.RefusesRecord = true };
        await cluster.StartNodesAsync(1, 2, 3);
        await Task.WhenAll(cluster[2].DisposeAsync().AsTask(), cluster[3].DisposeAsync().AsTask());

        Hosting.ClusterPlacement placement = await cluster[1].Cluster.GetPlacementAsync();

        Assert.Equal((3, false), (placement.Nodes.Count, placement.IsCurrent));
    }

    private static string MembersOf(TestCluster cluster) => cluster[1].Status(Store).Raft.Membership.ToString();
}
